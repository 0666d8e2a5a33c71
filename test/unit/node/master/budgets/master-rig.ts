/**
 * The master's instance service with a real state store. The test acts as the nodes, and `world` controls a fake
 * scheduler.
 */

import type { Probe } from '../../../../../node/calls/entries/urls/probe.ts';
import { LoadTurns } from '../../../../../node/calls/routing/load-turns.ts';
import type { ReceivedStatus } from '../../../../../node/cluster/membership/node-status-cache.ts';
import {
  BudgetService,
  type BudgetServiceDependencies,
} from '../../../../../node/master/budgets/budget-service.ts';
import type { FunctionScalerDependencies } from '../../../../../node/master/budgets/function-budget.ts';
import { BlockLedger } from '../../../../../node/master/budgets/ledger.ts';
import { Loads } from '../../../../../node/master/budgets/loads.ts';
import { NodeConditions } from '../../../../../node/master/budgets/node-conditions.ts';
import { Ejections } from '../../../../../node/master/scheduler/ejections.ts';
import { type BudgetBlock, fenceOf, type LoadReport } from '../../../../../protocols/schema/budget.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { PreloadStatus } from '../../../../../protocols/schema/preload.ts';
import type { RunSpec } from '../../../../../protocols/schema/run.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { NO_LIMITS, tenantOf } from '../../../../../protocols/schema/tenant.ts';
import { dispatchOf, noticeOf, profileOf } from '../../../../support/builders/entities.ts';
import { offerOf } from '../../../../support/builders/scheduling.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger as logger } from '../../../../support/silent-logger.ts';
import { spec, stateAtLevel } from '../../cluster/state/fixtures.ts';

export function masterRig(tasks: readonly Task[], { nodes = ['a'], level = 4 } = {}) {
  const { stateStore, apply } = stateAtLevel(level);
  for (const task of tasks) apply({ type: 'task-create', task });
  const clock = new FakeClock();
  const world = {
    offers: nodes.map((node) => offerOf(node, { takesRuns: true })),
    /** How many more CPU reservations the fake scheduler accepts. */
    free: 99,
    /** The scheduling order. It is negative if functions come before the queued runs. */
    order: -1,
    hasQueuedRuns: false,
    blocksRuns: false,
    sharesLimit: false,
    isOverQuota: false,
    mayExceedQuota: false,
    isOverLimit: false,
    limit: null as string | null,
    build: null as string | null,
    orderFault: null as string | null,
    prediction: { mode: 'INOP', ways: 2 } as Partial<RunSpec>,
    /** The cache ways that a process needs for a slowdown target, and the tenant's limit on ways. */
    neededWays: 4,
    wayLimit: null as number | null,
    /** The cache ways that each block's processes count as, by instance id. */
    counted: new Map<string, number>(),
    /** The resources that the scheduler has been told to hold, by instance id. */
    held: new Map<string, string>(),
    /** A log of all other calls to the scheduler. */
    events: [] as string[],
    /** What every node has gossiped. */
    status: undefined as ReceivedStatus | undefined,
    /** What each node responds when it is asked to load a version. The default is `loading`. */
    loads: new Map<string, PreloadStatus['state']>(),
    /** The result of `GET /`, by node. By default, none is sent. */
    probes: new Map<string, Probe>(),
    commits: [] as Command[],
    beforeRuns: () => {},
  };
  const demands: BudgetServiceDependencies['demands'] = {
    ejections: new Ejections({ stateStore, clock }),
    mayExceedQuota: () => world.mayExceedQuota,
    get hasQueuedRuns() {
      return world.hasQueuedRuns;
    },
    beforeRuns: (claim: () => void) => {
      world.beforeRuns = claim;
      return () => {};
    },
    placeRuns: () => {
      world.beforeRuns();
      world.events.push(`runs after ${world.held.size}`);
    },
    arrive: (tenant: string) => world.events.push(`arrive ${tenant}`),
    charged: ({ id }) => world.events.push(`charged ${id}`),
    compare: (one: string, other: string) => one.localeCompare(other),
    compareWithQueue: () => world.order,
    isOverQuota: () => world.isOverQuota,
    isOverLimit: () => world.isOverLimit,
    limitReached: () => world.limit,
    blocksRuns: () => world.blocksRuns,
    sharesReachedLimit: () => world.sharesLimit,
    whyNot: () => 'no room',
    needsNode: () => false,
    suitable: (_spec, domains) => domains.filter(({ takesRuns }) => takesRuns !== false),
    place({ pinnedTo }) {
      if (world.free === 0) return null;
      world.free -= 1;
      return { node: 'a', domain: 0, ways: 2, ...pinnedTo };
    },
    reserve: ({ id }, _where, state: string) => world.held.set(id, state),
    reserveProcesses({ id }, _where, processes: number, waysEach: number) {
      world.held.set(id, 'processes');
      world.counted.set(id, processes * waysEach);
    },
    unreserve: (id: string) => world.held.delete(id) && world.counted.delete(id),
    wayRoom: () =>
      world.wayLimit === null
        ? null
        : {
            limit: world.wayLimit,
            free: world.counted.values().reduce((free, ways) => free - ways, world.wayLimit),
          },
  };
  let ids = 0;
  const dependencies: BudgetServiceDependencies = {
    stateStore,
    clock,
    logger,
    demands,
    term: () => 1,
    random: { next: () => 0, id: () => `i${++ids}` },
    domains: () => world.offers,
    awaitsBuild: () => world.build,
    planner: { guaranteedWays: () => world.neededWays },
    statusCache: { get: () => world.status },
    call: async (to) => succeed({ type: 'version-load', state: world.loads.get(to) ?? 'loading' }),
    probeOn: async (_task, node) => world.probes.get(node) ?? null,
    async propose(command: Command) {
      await Promise.resolve();
      world.commits.push(command);
      return succeed(apply(command));
    },
    specOf: (task: Task, inputSize: number | null) =>
      spec('typical', {
        taskId: task.id,
        tenant: tenantOf(task),
        inputSize: inputSize ?? 0,
        ...world.prediction,
      }),
    onUses: (from: string) => world.events.push(`uses of ${from}`),
    dispatcher: {
      traitsOf: () => ({}),
      buildDispatch: ({ id, taskId, inputSize, ways }) =>
        world.orderFault === null
          ? succeed(dispatchOf({ runId: id, taskId, inputSize, ways }))
          : fail({ code: 'NO_KEY', message: world.orderFault }),
    },
  };
  let master = new BudgetService(dependencies);
  master.start();
  let loads: LoadReport['loads'] = [];
  const send = (more: Partial<LoadReport> = {}) =>
    master.handle('a', { type: 'instance-load', loads, usage: [], ...more });
  const record = (id: string) => stateStore.blocks.get(id) as BudgetBlock;
  return {
    stateStore,
    apply,
    clock,
    world,
    record,
    dependencies,
    master: () => master,
    /** Returns what a scaler outside the service needs. It sees the committed blocks, and no load yet. */
    scalerDependencies(): FunctionScalerDependencies {
      const conditions = new NodeConditions();
      conditions.update(world.offers, stateStore.blocks.nodes(), 0);
      const stopped = new AbortController().signal;
      return {
        ...dependencies,
        stopped,
        loadTurns: new LoadTurns({ stopped, clock }),
        ledger: new BlockLedger(dependencies),
        loads: new Loads(),
        nodes: conditions,
        placer: { choose: (_work, byLoad) => byLoad },
      };
    },
    /**
     * Makes node `a` report these concurrent calls per task, now and periodically. Returns the capacity shortages that
     * the master reports in response.
     */
    async report(
      calls: Record<string, number>,
      more: Partial<LoadReport> = {},
      inputSize: number | null = null,
    ) {
      loads = Object.entries(calls).map(([taskId, concurrency]) => ({ taskId, concurrency, inputSize }));
      const answer = await send(more);
      await settled();
      return answer.type === 'instance-load'
        ? answer.shortages.map(({ kind, reason }) => `${kind}: ${reason}`)
        : [answer.type];
    },
    async pass(ms: number) {
      for (let left = ms; left > 0; left -= 250) {
        clock.advance(Math.min(250, left));
        await settled();
        await send();
        await settled();
      }
    },
    /** Sends the master a message from the instance's node. Returns the type of the response. */
    async tell(type: 'instance-released' | 'instance-unfit', id: string) {
      const answer = await master.handle(record(id).assignment.node, {
        type,
        ...fenceOf(record(id)),
        reason: 'broken',
      });
      await settled();
      return answer.type;
    },
    /**
     * Lists each block (a budget of processes on one node) as task, node, state and size. The size `pre` means a
     * preloaded process, and `cpu` means a CPU reservation.
     */
    blocks: () =>
      stateStore.blocks
        .all()
        .map(({ spec, assignment, state, processes, isAllocated }) =>
          [spec.taskId, assignment.node, state, isAllocated ? 'cpu' : (processes ?? 'pre')].join(' '),
        ),
    /** Stores a benchmark of the function, and sets the prediction that follows from it. */
    benchmark(taskId: string, ways: number) {
      apply({ type: 'profile-put', profile: profileOf({ taskId }) });
      world.prediction = { mode: 'BENCHMARKED', ways };
    },
    quota: (name: string, runs: number | null) =>
      apply({
        type: 'tenant-put',
        tenant: { name, weight: 1, limits: { ...NO_LIMITS, runs }, createdAtMs: 1 },
      }),
    /** Makes the nodes whose offers take no runs stopping ones. Otherwise they are drained. */
    stopNodes(): void {
      const notice = noticeOf('a', { takesRuns: false, memoryBytes: 4, freeMemoryBytes: 4 });
      world.status = { notice, receivedAtMs: 0, aheadMs: 0, isStalled: false };
    },
    elect() {
      master.stop();
      master = new BudgetService(dependencies);
      master.start();
    },
  };
}
