/** @packageDocumentation Client-side load balancing: five strategies, retries, outlier ejection, sticky sessions and hedging. */
export { ClusterError, type BalancerErrorCode } from './error-codes.ts';
export { Balancer, type BalancerEvent } from './balancer.ts';
export type { BalancerConfig, StrategyName } from './config.ts';
export type { HotKey } from './heavy-hitters.ts';
export type { Demand } from './demand.ts';
export type { BalancerConfigInput } from './generated/options.ts';
export type { EndpointInput, EndpointStatus, LoadReport } from './core/endpoint.ts';
export type { Explanation } from './core/explanation.ts';
export type { RouteReason } from './core/explanation.ts';
export type { PickRequest } from './pick-request.ts';
export type { HedgeOptions } from './hedging.ts';
export type { BalancerPorts, ReplicaMap } from './ports.ts';
export { type Outcome, Route } from './route.ts';
export type { Attempt, RunOptions } from './run.ts';
