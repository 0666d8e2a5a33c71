/**
 * The interface of the policies that divide a cache.
 *
 *     tenant   a running function and its curves (unrelated to the cluster's tenants)
 *     policy   assigns tenants to classes of service
 */
import type { PredictedCurve } from '../../../../predictor/sharing/utility-curve.ts';
import { type Division, slowdownsOf } from './shared-cache.ts';
import type { Workload } from './workload.ts';

/** A policy's information about one function, either true or predicted. */
export interface Tenant {
  readonly workload: Workload;
  readonly predictedCurve: PredictedCurve;
  /** See `waitingShare`. */
  readonly waiting: number;
  /** The number of cache ways that other systems' predictors request for the function, by predictor name. */
  readonly asked: ReadonlyMap<string, number>;
  readonly maxSlowdown: number;
}

export interface Cache {
  readonly ways: number;
  /** The number of available classes of service. */
  readonly classes: number;
}

export interface Policy {
  readonly name: string;
  divide(tenants: readonly Tenant[], cache: Cache): Division;
}

/** The total throughput of a division, estimated from the policy's own information. */
export const throughputOf = (tenants: readonly Tenant[], division: Division): number =>
  slowdownsOf(
    tenants.map(({ workload }) => workload),
    division,
  ).reduce((sum, slowdown) => sum + 1 / slowdown, 0);
