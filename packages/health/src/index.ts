/** @packageDocumentation Health checks and path monitoring: latency, packet loss, bandwidth, gray failures and relays. */
export type { PathQuality } from './core/path.ts';
export { ClusterError, type HealthErrorCode } from './error-codes.ts';
export type { HealthConfig } from './config.ts';
export type { HealthConfigInput } from './generated/options.ts';
export type { HealthEvent } from './core/messages.ts';
export { HealthMonitor, type PathHealth } from './health-monitor.ts';
export type { HealthPorts, HealthReport, ProbeAnswer, Prober } from './ports.ts';
