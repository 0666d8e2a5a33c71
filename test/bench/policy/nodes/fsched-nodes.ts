/**
 * fsched as a policy for a cluster. The production autoscaler places and moves the functions, and the production
 * balancer chooses each call's node. All calls enter at one more node, which hosts nothing.
 */
import assert from 'node:assert/strict';
import type { CacheTraits } from '../../../../node/calls/host/domain-choice.ts';
import { Balancer } from '../../../../node/calls/routing/balancer.ts';
import { NodeLoads } from '../../../../node/calls/routing/node-loads.ts';
import { policyOf, TICK_MS } from '../../../../node/calls/routing/policy.ts';
import { RecentCalls } from '../../../../node/calls/routing/recent-calls.ts';
import { BudgetService } from '../../../../node/master/budgets/budget-service.ts';
import { FUNCTION_MOVES } from '../../../../node/master/budgets/cache/cache-placer.ts';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { prng } from '../../../model/simulation/prng.ts';
import { specOf } from '../../../support/builders/entities.ts';
import type { CalledFunction } from '../call-scenarios.ts';
import { startCluster } from '../cluster.ts';
import type { CallPolicyFactory } from '../simulate-calls.ts';
import { TIMES } from './scenarios.ts';
import { SimulatedNode } from './simulated-node.ts';

const ENTRY = 'entry';

export interface NodesVariant {
  readonly sharesCacheInTime: boolean;
  /** Replaces the predictions for the choice of a node. Time sharing still has them. */
  readonly traitsOf?: (callee: CalledFunction) => CacheTraits;
  /** Called with the time of each move for the cache. */
  readonly onMove?: (atMs: number) => void;
}

interface Route {
  readonly callee: CalledFunction;
  readonly balancer: Balancer;
  /** The nodes that have had a block. */
  readonly hosts: Set<string>;
  /** Queued and running calls: the current number, and the peak over this reporting period and the previous one. */
  calls: number;
  peaks: [number, number];
}

export const fschedNodes =
  ({ sharesCacheInTime, traitsOf, onMove }: NodesVariant): CallPolicyFactory =>
  async (server, clock, { functions }) => {
    const servers = new Map(
      server.wayBytesByDomain?.map((wayBytes, at) => [
        `n${at}`,
        { ...server, domains: 1, sockets: 1, wayBytes },
      ]),
    );
    const variant = { isEnforced: false, knowledge: 'none', nodes: servers } as const;
    const cluster = await startCluster(variant, server, clock, [], functions);
    const { stateStore, scheduler, dispatcher, logger } = cluster;
    const nodeLoads = new NodeLoads(ENTRY, { current: 0, mean: 0, cpus: server.cores });
    const routes = new Map<string, Route>();
    for (const callee of functions) {
      const balancer = new Balancer({ self: ENTRY, nodeLoads, recent: new RecentCalls() });
      routes.set(callee.name, { callee, balancer, hosts: new Set(), calls: 0, peaks: [0, 0] });
    }
    const routeOf = (name: string): Route => routes.get(name) ?? assert.fail();
    let ids = 0;
    const master: BudgetService = new BudgetService({
      ...cluster,
      dispatcher: {
        buildDispatch: (...order) => dispatcher.buildDispatch(...order),
        traitsOf: (spec, ...rest) =>
          traitsOf?.(routeOf(spec.taskId).callee) ?? dispatcher.traitsOf(spec, ...rest),
      },
      logger: { ...logger, info: (_, text) => text === FUNCTION_MOVES && onMove?.(clock.monotonicMs()) },
      demands: scheduler.demands,
      domains: () => scheduler.domains(),
      onUses: (from, uses) => scheduler.measured.report(from, uses),
      specOf: ({ id }) =>
        specOf({ id: '', taskId: id, command: 'python3', inputSize: 1, ways: 1, yields: true }),
      awaitsBuild: () => null,
      call: async (to, request) => {
        const isLoaded = request.type === 'version-load' && nodes.get(to)?.hasLoaded(request.taskId);
        return succeed({ type: 'version-load', state: isLoaded ? 'loaded' : 'loading' });
      },
      random: { next: prng(2).next, id: () => `i${++ids}` },
    });
    master.start();
    const nodes = new Map(
      servers
        .keys()
        .map((id) => [id, new SimulatedNode({ id, cpus: server.cores, sharesCacheInTime }, master, clock)]),
    );

    const follow = ({ callee, balancer, hosts }: Route): void => {
      const blocks = stateStore.blocks.ofTask(callee.name);
      const byNode = Map.groupBy(blocks, ({ assignment }) => assignment.node);
      for (const node of byNode.keys()) hosts.add(node);
      for (const node of hosts) void nodes.get(node)?.follow(callee, byNode.get(node) ?? []);
      balancer.update(blocks, policyOf(stateStore, stateStore.task(callee.name) ?? assert.fail()), 0);
    };
    const taskOfBlock = new Map<string, string>();
    stateStore.onApplied((command) => {
      if (command.type === 'instance-put')
        taskOfBlock.set(command.instance.spec.id, command.instance.spec.taskId);
      if (command.type !== 'instance-put' && command.type !== 'instance-remove') return;
      const id = command.type === 'instance-put' ? command.instance.spec.id : command.id;
      clock.soon(() => follow(routeOf(taskOfBlock.get(id) ?? '')));
    });

    let isReporting = false;
    const report = (): void => {
      isReporting = false;
      const loads = [...routes].flatMap(([taskId, { peaks }]) =>
        Math.max(...peaks) > 0 ? { taskId, concurrency: Math.max(...peaks), inputSize: 1 } : [],
      );
      void master.handle(ENTRY, { type: 'instance-load', loads, usage: [] });
    };
    clock.every(TICK_MS, () => {
      report();
      for (const each of routes.values()) each.peaks = [each.calls, each.peaks[0]];
    });

    let isObserved = false;
    return {
      submit: () => assert.fail(),
      finish: () => assert.fail(),
      runs: () => [],
      queue: ({ callee }) => {
        const route = routeOf(callee.name);
        route.peaks[0] = Math.max(route.peaks[0], ++route.calls);
        if (route.calls <= route.balancer.slots || isReporting) return;
        isReporting = true;
        clock.soon(report);
      },
      start: async ({ callee }, _computing, usage) => {
        if (!isObserved && clock.monotonicMs() >= TIMES.observedMs) {
          isObserved = true;
          await cluster.observe();
          for (const each of routes.values()) follow(each);
        }
        const route = routeOf(callee.name);
        const sentAtMs = clock.monotonicMs();
        const host = route.balancer.acquire(sentAtMs);
        if (host === null) return null;
        const { process, startMs, end } = (nodes.get(host.node) ?? assert.fail()).start(callee, usage);
        return {
          domain: Number(host.node.slice(1)),
          mask: 2 ** server.ways - 1,
          startMs,
          get isPaused() {
            return process.isPaused;
          },
          end: () => {
            const nowMs = clock.monotonicMs();
            const { load, isTimeShared } = end();
            const durationMs = Math.max(1, nowMs - sentAtMs - startMs);
            route.calls -= 1;
            route.balancer.release(host, { type: 'value', value: new Uint8Array(), durationMs, load }, nowMs);
            return isTimeShared;
          },
        };
      },
      counts: () => ({
        maskWrites: 0,
        processes: nodes.values().reduce((sum, { starts }) => sum + starts, 0),
        refused: new Set(),
      }),
    };
  };
