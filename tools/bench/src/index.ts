/** @packageDocumentation Benchmarks: ours against the raw baseline and the peers, interleaved in one run. */
export { type Contender, measure, type MeasureOptions } from './measure.ts';
export { withTable, writeBenchPage } from './page.ts';
export { type BenchResult, type BenchRow, type Expectation, ratioToLimit, renderBench } from './result.ts';
export { type Measurement, pairedRatio, quantile, type Ratio, summarize } from './statistics.ts';
export {
  type BalancerBenchOptions,
  balancerDefaults,
  balancerOf,
  balancerQuick,
  benchBalancer,
} from './balancer/bench.ts';
export { benchCluster, type ClusterBenchOptions, clusterDefaults, clusterQuick } from './cluster/bench.ts';
export { benchSim, type SimBenchOptions, simDefaults, simQuick } from './sim/bench.ts';
export { troubleCases } from './sim/half-cut.ts';
export { benchSimCost, type SimCostOptions, simCostDefaults, simCostQuick } from './sim/cost.ts';
export { benchStepper, stepperDefaults } from './stepper/bench.ts';
export {
  benchTransport,
  type TransportBenchOptions,
  transportCases,
  transportDefaults,
  transportQuick,
} from './transport/bench.ts';
export { soakDefaults, type SoakOptions, type SoakResult, soakTransport } from './transport/soak.ts';
export {
  benchManager,
  type ManagerBenchOptions,
  managerCases,
  managerDefaults,
  managerQuick,
} from './manager/bench.ts';
export { benchRaft } from './raft/bench.ts';
export { type RaftBenchOptions, raftDefaults, raftQuick } from './raft/options.ts';
export { benchRouting, type RoutingBenchOptions, routingDefaults, routingQuick } from './routing/bench.ts';
export { benchSwim, type SwimBenchOptions, swimDefaults, swimQuick } from './swim/bench.ts';
export { type InteropOptions, type InteropResult, runInterop } from './swim/interop.ts';
export { benchSql, type SqlBenchOptions, sqlCases, sqlDefaults, sqlQuick } from './sql/bench.ts';
