/** @packageDocumentation Health checks and path monitoring: latency, packet loss, bandwidth, gray failures and relays. */
export { ClusterError, type HealthErrorCode, healthErrors } from './error-codes.ts';
export { type HealthConfig, healthConfigSchema, parseHealthConfig } from './config.ts';
export type { HealthConfigInput } from './generated/options.ts';
export type { HealthEvent, LossCause } from './core/messages.ts';
export type { PathState, ReportedLink } from './core/link.ts';
export type { PathQuality, WorkState } from './core/path.ts';
export type { Distribution } from './core/rolling-histogram.ts';
export type { Score, ScoreComponents } from './core/score.ts';
export { HealthMonitor, type PathHealth } from './health-monitor.ts';
export type { HealthPorts, HealthReport, ProbeAnswer, Prober } from './ports.ts';
