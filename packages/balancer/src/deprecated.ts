/** Names that `./internal` exports, for programs that import them from the main entry. */
export {
  /** @deprecated Import it from `@cluster/balancer/internal`. */
  type Ask,
  /** @deprecated Import it from `@cluster/balancer/internal`. */
  BalancerCore,
  /** @deprecated Import it from `@cluster/balancer/internal`. */
  type BalancerEffect,
  /** @deprecated Import it from `@cluster/balancer/internal`. */
  type BalancerInput,
  /** @deprecated Import it from `@cluster/balancer/internal`. */
  Hedging,
  /** @deprecated Import it from `@cluster/balancer/internal`. */
  type HedgingOptions,
  /** @deprecated Import it from `@cluster/balancer/internal`. */
  type PickView,
} from './internal.ts';
