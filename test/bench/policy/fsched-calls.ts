/**
 * fsched as a policy for calls. The production autoscaler grants budgets and sizes guarantees, the production rules
 * choose each call's domain and where processes start, return ways and pause runs, and the production partition
 * manager writes the masks. This file replaces the call router and the processes. A call that finds no idle process
 * starts one without delay.
 */

import assert from 'node:assert/strict';
import { sumProcesses } from '../../../node/calls/host/budget.ts';
import { DomainLoads } from '../../../node/calls/host/domain-loads.ts';
import { usefulProcesses } from '../../../node/calls/host/local-scaling.ts';
import { SiteDomains } from '../../../node/calls/host/site-domains.ts';
import { TICK_MS } from '../../../node/calls/routing/policy.ts';
import type { PartitionLease } from '../../../node/llc/partitions/types.ts';
import { TRAFFIC_ROUND_MS, TrafficLimit, type TrafficSource } from '../../../node/llc/traffic-limit.ts';
import { BudgetService } from '../../../node/master/budgets/budget-service.ts';
import { instanceWorkload } from '../../../node/worker/workload.ts';
import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import { type FunctionUse, fenceOf } from '../../../protocols/schema/budget.ts';
import { prng } from '../../model/simulation/prng.ts';
import { specOf } from '../../support/builders/entities.ts';
import type { CalledFunction } from './call-scenarios.ts';
import { NODE, startCluster, type Variant } from './cluster.ts';
import type { Job } from './scenarios.ts';
import type { CallPolicyFactory, Seat } from './simulate-calls.ts';
import { topologyOf } from './worker.ts';

/** The time that a process takes to start, if no call waits for it. */
const START_MS = 100;

interface Hosted {
  readonly callee: CalledFunction;
  order: Dispatch | null;
  domains: SiteDomains | null;
  budget: number;
  processes: number;
  isLoading: boolean;
  /** The number of idle processes, by domain. */
  readonly idle: Map<number, number>;
  /** Queued and running calls: the current number, and the peak over this reporting period and the previous one. */
  calls: number;
  peaks: [number, number];
}

export interface CallVariant extends Variant {
  /** Whether to put all guaranteed functions into one class, as if they had one tenant. */
  readonly ignoresTenants?: boolean;
  /** @default true */
  readonly limitsTraffic?: boolean;
}

const shareOf = ({ cpuMs, waitMs }: CalledFunction): number => cpuMs / (cpuMs + waitMs);

export const fschedCalls =
  ({ ignoresTenants, limitsTraffic = true, ...variant }: CallVariant): CallPolicyFactory =>
  async (server, clock, { batch, functions }) => {
    const cluster = await startCluster(variant, server, clock, batch, functions);
    const { stateStore, scheduler, partitions, leases, unallocated } = cluster;
    let ids = 0;
    const master = new BudgetService({
      ...cluster,
      demands: scheduler.demands,
      domains: () => scheduler.domains(),
      onUses: (from, uses) => scheduler.measured.report(from, uses),
      specOf: ({ id }) =>
        specOf({ id: '', taskId: id, command: 'python3', inputSize: 1, ways: 1, yields: true }),
      awaitsBuild: () => null,
      call: () => assert.fail('nothing moves on one node'),
      random: { next: prng(2).next, id: () => `i${++ids}` },
    });
    master.start();
    const loads = new DomainLoads({
      runTraffic: () => partitions.runTraffic(),
      isSaturated: (id) => limit.isSaturated(id),
      clock,
    });
    const hosted = new Map<string, Hosted>();
    for (const callee of functions)
      hosted.set(callee.name, {
        callee,
        order: null,
        domains: null,
        budget: 0,
        processes: 0,
        isLoading: false,
        idle: new Map(),
        calls: 0,
        peaks: [0, 0],
      });
    const hostedOf = (name: string): Hosted => hosted.get(name) ?? assert.fail();

    const follow = async (own: Hosted): Promise<void> => {
      const { name, tenant, cpuMs, waitMs } = own.callee;
      const { active = [], draining = [] } = Object.groupBy(
        stateStore.blocks.ofTask(name),
        ({ state }) => state,
      );
      for (const each of draining) void master.handle(NODE, { type: 'instance-released', ...fenceOf(each) });
      own.budget = sumProcesses(active);
      if (own.order !== null || active[0] === undefined) return;
      const answer = await master.handle(NODE, { type: 'instance-order', ...fenceOf(active[0]) });
      if (own.order !== null || answer.type !== 'instance-order') return;
      own.order = {
        ...answer.dispatch,
        ...(tenant && !ignoresTenants && { tenant: { name: tenant, weights: [1] } }),
      };
      own.domains = new SiteDomains(instanceWorkload(own.order), topologyOf(server).domains, {
        partitions,
        loads,
        clock,
      });
      own.domains.measured({ cpuShare: shareOf(own.callee), callMs: cpuMs + waitMs, startMs: START_MS });
    };
    stateStore.onApplied((command) => {
      if (command.type === 'instance-put')
        clock.soon(() => void follow(hostedOf(command.instance.spec.taskId)));
    });

    const usesOf = ({ callee, order, peaks }: Hosted): FunctionUse[] => {
      if (order === null || peaks[0] === 0) return [];
      const cpuShare = shareOf(callee);
      const processes = usefulProcesses(server.domains * server.cores, { cpuShare });
      const use = { taskId: callee.name, domain: order.domain, memoryBytes: null, samples: [] };
      return [{ ...use, cpuShare, processes, cpus: 0 }];
    };
    const report = (uses?: FunctionUse[]): void => {
      const all = [...hosted].flatMap(([taskId, { peaks }]) =>
        Math.max(...peaks) > 0 ? { taskId, concurrency: Math.max(...peaks), inputSize: 1 } : [],
      );
      void master.handle(NODE, { type: 'instance-load', loads: all, usage: [], ...(uses && { uses }) });
    };
    clock.every(TICK_MS, () => {
      report([...hosted.values()].flatMap(usesOf));
      for (const each of hosted.values()) each.peaks = [each.calls, each.peaks[0]];
    });

    const addIdle = ({ idle }: Hosted, domain: number, by: 1 | -1): void => {
      const count = (idle.get(domain) ?? 0) + by;
      if (count > 0) idle.set(domain, count);
      else idle.delete(domain);
    };
    const spread = (own: Hosted, domain: number | null): void => {
      if (domain === null || own.isLoading || own.processes >= own.budget) return;
      own.processes += 1;
      own.isLoading = true;
      clock.after(START_MS, () => {
        own.isLoading = false;
        addIdle(own, domain, 1);
      });
    };

    const sources = new Map<object, TrafficSource & { readonly domain: number }>();
    const limit = new TrafficLimit(
      { domains: topologyOf(server).domains, peak: 'auto' },
      { processesOn: ({ id }) => [...sources.values()].filter(({ domain }) => domain === id) },
    );
    if (variant.isEnforced && limitsTraffic) clock.every(TRAFFIC_ROUND_MS, () => limit.review());
    const seatOf = (job: Job, lease: PartitionLease): Seat => {
      const seat = {
        domain: lease.domain,
        isPaused: false,
        get mask() {
          return lease.mask ?? unallocated;
        },
      };
      sources.set(job, {
        domain: lease.domain,
        policy: cluster.orders.get(job.id) ?? assert.fail(),
        work: 'best-effort',
        isComputing: () => true,
        setPaused: (_reason, isPaused) => {
          seat.isPaused = isPaused;
        },
      });
      return seat;
    };

    return {
      submit: cluster.submit,
      finish: (job) => {
        sources.delete(job);
        return cluster.finish(job);
      },
      runs: () =>
        leases
          .entries()
          .filter(([job]) => !sources.has(job))
          .map(([job, lease]) => [job, seatOf(job, lease)]),
      queue: ({ callee }) => {
        const own = hostedOf(callee.name);
        own.calls += 1;
        if (own.calls <= own.peaks[0]) return;
        own.peaks[0] = own.calls;
        if (own.calls > own.peaks[1]) report();
      },
      start: async ({ callee }, _computing, usage) => {
        const own = hostedOf(callee.name);
        const { domains, idle } = own;
        if (domains === null || (idle.size === 0 && own.processes >= own.budget)) return null;
        if (idle.size === 0) {
          own.processes += 1;
          addIdle(own, domains.forStart().id, 1);
        }
        const { domain, spreadTo } = domains.choose(idle);
        addIdle(own, domain.id, -1);
        spread(own, spreadTo?.id ?? null);
        const isComputing = (): boolean => usage.isComputing;
        const order = own.order ?? assert.fail();
        sources.set(usage, {
          domain: domain.id,
          policy: order,
          work: 'call',
          isComputing,
          setPaused: () => assert.fail(),
        });
        const resident = { priority: { isComputing }, sample: () => usage };
        const { span: begun, leave } = domains.enterCall(domain, { resident });
        const span = await begun;
        return {
          domain: domain.id,
          get mask() {
            return domain.member.cache.mask ?? unallocated;
          },
          end: () => {
            leave();
            sources.delete(usage);
            own.calls -= 1;
            addIdle(own, domain.id, 1);
            return span.end().class === 'guaranteed';
          },
        };
      },
      counts: () => ({
        maskWrites: cluster.counts.maskWrites,
        processes: hosted.values().reduce((sum, { processes }) => sum + processes, 0),
        refused: new Set(
          functions.filter(
            ({ name, maxSlowdown }) =>
              variant.isEnforced &&
              maxSlowdown !== null &&
              cluster.planner.typicalNeed(stateStore.task(name) ?? assert.fail()) === null,
          ),
        ),
      }),
    };
  };
