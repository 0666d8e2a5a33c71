/**
 * Replays past runs on a different set of machines. Runs keep their recorded arrival times and durations, and the
 * master's own queue and scheduler decide their order and placement. This is a pure discrete-event simulation.
 */

import { MAX_WAYS } from '../../../protocols/schema/fields.ts';
import type { Run, RunSpec } from '../../../protocols/schema/run.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { Heap, type HeapItem } from '../../base/lib/heap.ts';
import type { WayPlacement } from '../../cluster/state/allocated-ways.ts';
import { Offers } from './capacity/offer-index.ts';
import { type DomainOffer, minimumWays } from './capacity/offers.ts';
import { ConcurrencyLimits, type ConcurrencyLimitsDependencies } from './queue/concurrency-limits.ts';
import { FairShare, type FairShareDependencies } from './queue/fair-share.ts';
import { RunQueue } from './queue/run-queue.ts';
import { Scheduler } from './scheduler.ts';
import type { ClusterView } from './types.ts';

/**
 * How each policy rewrites a run's request. No policy grants fewer ways than the run's slowdown target needs, so the
 * run's recorded duration stays approximately valid.
 */
export const POLICIES = {
  fsched: (spec) => spec,
  'first-come': ({ tenant: _tenant, priority: _priority, ...spec }) => spec,
  'least-ways': (spec) => ({ ...spec, ways: minimumWays(spec) }),
  'whole-cache': ({ yields: _yields, ...spec }) => ({ ...spec, ways: MAX_WAYS, choice: null }),
} as const satisfies Record<string, (spec: RunSpec) => RunSpec>;
export type Policy = keyof typeof POLICIES;

export interface PastRun {
  /** The run as it was submitted. */
  readonly run: Run;
  /** Time from placement to completion. */
  readonly tookMs: number;
}

export interface ReplayDependencies extends ConcurrencyLimitsDependencies, Pick<ClusterView, 'node'> {
  /** The tenants' weights and limits. Daily quotas are not simulated. */
  readonly tenants: Pick<FairShareDependencies['tenants'], 'get'>;
}

export interface Replay {
  /** The queueing time of each placed run, ascending. */
  readonly waitsMs: readonly number[];
  /** Queueing times by tenant, unsorted. */
  readonly tenantWaitsMs: ReadonlyMap<string, readonly number[]>;
  /** Number of runs that were never placed. */
  readonly unplaced: number;
  /** Time from the first arrival to the last completion. */
  readonly makespanMs: number;
  /** The mean fraction of all cache ways that was allocated between the first arrival and the last completion. */
  readonly waysInUse: number;
}

interface Ending extends HeapItem {
  readonly atMs: number;
  readonly past: PastRun;
  readonly placement: WayPlacement;
}

/** @param past in order of arrival */
export function replay(
  past: readonly PastRun[],
  domains: readonly DomainOffer[],
  { tenants, stateStore, ...cluster }: ReplayDependencies,
  policy: Policy = 'fsched',
): Replay {
  let nowMs = past[0]?.run.spec.createdAtMs ?? 0;
  const beganAtMs = nowMs;
  const clock = { nowMs: () => nowMs, monotonicMs: () => nowMs };
  // The `first-come` policy puts all runs in one tenant, so that tenant's limits must be ignored.
  const get = (name: string) => (policy === 'first-come' ? undefined : tenants.get(name));
  const shares = new FairShare({ tenants: { get, wayMsOn: () => 0 }, clock });
  const limits = new ConcurrencyLimits({ stateStore });
  const waiting = new RunQueue(shares, limits);
  const offers = new Offers(domains);
  const scheduler = new Scheduler({}, { ...cluster, offers: () => offers, clock });
  const endings = new Heap<Ending>((left, right) => left.atMs < right.atMs);
  const byId = new Map(past.map((each) => [each.run.spec.id, each]));
  const tenantWaitsMs = new Map<string, number[]>(past.map(({ run }) => [tenantOf(run.spec), []]));
  let wayMs = 0;

  const end = ({ past: { run, tookMs }, placement }: Ending): void => {
    shares.release(run.spec.id);
    limits.release(run.spec.id);
    scheduler.unreserve(run.spec.id);
    offers.release(run.spec, placement);
    wayMs += placement.ways * tookMs;
  };
  const start = (): void => {
    const queue = waiting.queue(() => offers.mostWays);
    for (const { run, placement } of scheduler.plan(queue)) {
      const found = byId.get(run.spec.id);
      waiting.forget(run.spec.id);
      if (found === undefined) continue;
      shares.hold(run.spec, placement.ways);
      limits.hold(run.spec);
      scheduler.reserve(run.spec, placement);
      tenantWaitsMs.get(tenantOf(found.run.spec))?.push(nowMs - run.spec.createdAtMs);
      endings.add({ atMs: nowMs + found.tookMs, past: found, placement, place: -1 });
    }
  };

  let next = 0;
  for (;;) {
    const nextArrivalMs = past[next]?.run.spec.createdAtMs ?? Number.POSITIVE_INFINITY;
    const first = endings.first;
    if (first === undefined && next >= past.length) break;
    if (first !== undefined && first.atMs <= nextArrivalMs) {
      nowMs = Math.max(nowMs, first.atMs);
      endings.remove(first);
      end(first);
    } else {
      nowMs = Math.max(nowMs, nextArrivalMs);
      const arrival = past[next++];
      if (arrival !== undefined) waiting.put({ ...arrival.run, spec: POLICIES[policy](arrival.run.spec) });
    }
    start();
  }
  const waitsMs = [...tenantWaitsMs.values()].flat();
  const makespanMs = nowMs - beganAtMs;
  const allWays = domains.reduce((sum, { ways }) => sum + ways, 0);
  return {
    waitsMs: waitsMs.sort((left, right) => left - right),
    tenantWaitsMs,
    unplaced: past.length - waitsMs.length,
    makespanMs,
    waysInUse: makespanMs === 0 || allWays === 0 ? 0 : Math.min(1, wayMs / (makespanMs * allWays)),
  };
}
