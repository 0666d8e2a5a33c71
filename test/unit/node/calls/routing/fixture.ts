/**
 * A cluster of real routers, hosts, process pools, autoscaler and scheduler, with one shared state and a fake clock. A
 * call's event is the duration of the call in ms. A function whose name starts with "compute" uses a CPU throughout
 * the call, and one that starts with "mixed" for a quarter of it. Any other function only waits.
 */

import { pause } from '../../../../../node/base/lib/pause.ts';
import type { CacheTraits } from '../../../../../node/calls/host/domain-choice.ts';
import type { HostDependencies } from '../../../../../node/calls/host/host.ts';
import { SiteSet } from '../../../../../node/calls/host/site-set.ts';
import type { CallHistory } from '../../../../../node/calls/routing/call-stats.ts';
import { Invocations } from '../../../../../node/calls/routing/invocations.ts';
import type { LeaseOptions } from '../../../../../node/calls/routing/lease.ts';
import type { Mesh } from '../../../../../node/cluster/mesh/types.ts';
import { UnenforcedPartitions } from '../../../../../node/llc/partitions/unenforced.ts';
import { BudgetService } from '../../../../../node/master/budgets/budget-service.ts';
import { CoRunnerTracker } from '../../../../../node/worker/co-runners.ts';
import { ProcessPool } from '../../../../../node/worker/handlers/process-pool.ts';
import type { Executor } from '../../../../../node/worker/process/executor.ts';
import { notStarted } from '../../../../../node/worker/process/launch.ts';
import { processesOf } from '../../../../../protocols/schema/budget.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { NODE_UNREACHABLE } from '../../../../../protocols/schema/invocation.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { RunSpec } from '../../../../../protocols/schema/run.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { lineageOf, NO_LIMITS, tenantOf } from '../../../../../protocols/schema/tenant.ts';
import { A_FAULT, unexpected } from '../../../../support/builders/calls.ts';
import { dispatchOf, withPython } from '../../../../support/builders/entities.ts';
import { FakeResident } from '../../../../support/fake-resident.ts';
import { invokeByName } from '../../../../support/invoke-by-name.ts';
import { silentLogger as logger } from '../../../../support/silent-logger.ts';
import { assignment, spec } from '../../cluster/state/fixtures.ts';
import { NODE_A, NODE_B, notice, setUp } from '../../master/runs/scheduling-fixture.ts';
import { FakeExecutor } from '../../worker/fakes.ts';

export const MIB = 1024 ** 2;
export const LEASES: LeaseOptions = { serveStaleFor: null, trustTokensFor: 30_000 };

interface Ports {
  readonly callGateway?: HostDependencies['callGateway'];
  readonly history?: CallHistory;
}

export function cluster(
  tasks: Task[],
  { cpus = 2, domains = 1, ids = [NODE_A, NODE_B], level = SUPPORTED_LEVEL, leases = LEASES } = {},
  { callGateway = unexpected, history }: Ports = {},
) {
  const notices = ids.map((id) => ({
    ...notice(id, 16, cpus),
    memoryBytes: 64 * 1024 * MIB,
    ...withPython(),
  }));
  const world = setUp({ queueLimit: 1000, nodes: notices });
  const { stateStore, apply, clock, scheduler, statusCache } = world;
  apply({ type: 'feature-level', level, members: ids });
  const tenant = (name: string, limits = {}, weight = 1) =>
    apply({
      type: 'tenant-put',
      tenant: { name, weight, limits: { ...NO_LIMITS, ...limits }, createdAtMs: 1 },
    });
  for (const name of tasks.flatMap((task) => (task.tenant ? lineageOf(task.tenant) : []))) tenant(name);
  for (const task of tasks) apply({ type: 'task-create', task });
  /** Nodes whose heartbeats no longer reach the master. */
  const silent = new Set<string>();
  /** Nodes that no call from another node reaches. */
  const unreachable = new Set<string>();
  /** Nodes that never answer a call from another node's daemon. */
  const frozen = new Set<string>();
  /** Nodes that the master's requests do not reach. */
  const mute = new Set<string>();
  /** By node, why it cannot start a function without a master. */
  const obstacles = new Map<string, string>();
  clock.every(1000, () => {
    for (const each of notices)
      if (!silent.has(each.node)) statusCache.receive({ ...each, sequence: clock.monotonicMs() });
  });
  const state = {
    hasMaster: true,
    commits: 0,
    running: 0,
    peak: 0,
    started: 0,
    ids: 0,
    onLaunch: (_node: string, _taskId: string, _process: FakeResident) => {},
  };
  /** The requests that do not reach the master, as node and type. */
  const dropped = new Set<string>();
  const machine = { fetchMs: 0, loadMs: 20, memoryBytes: 64 * 1024 * MIB, processBytes: 10 * MIB };
  /** `broken` nodes cannot start a process. A process exits while it loads on `damaged` nodes, and during its call on `crashing` ones. */
  const faults = new Map<string, 'broken' | 'damaged' | 'crashing' | 'throwing'>();
  /** By function, the code that a call runs before it starts to wait or compute. */
  const bodies = new Map<string, (event: number) => Promise<unknown>>();
  const launched: { node: string; taskId: string; process: FakeResident }[] = [];
  const alive = (node?: string) =>
    launched.filter((each) => each.process.state !== 'ended' && each.node === (node ?? each.node)).length;
  const random = { next: () => 0, id: () => `i${++state.ids}` };
  const buildDispatch = ({ id, taskId, needs }: RunSpec) => {
    const scaling = stateStore.task(taskId)?.settings?.scaling;
    const limit = needs?.cpus !== undefined && { cpuLimit: needs.cpus };
    return succeed(
      dispatchOf({
        runId: id,
        taskId,
        domain: 0,
        timeLimitMs: 600_000,
        ...(scaling && { scaling }),
        ...limit,
      }),
    );
  };
  /** What is predicted of each task, or of `TASK TYPE` for workers. */
  const traits = new Map<string, CacheTraits>();
  const createMaster = (): BudgetService =>
    new BudgetService({
      stateStore,
      clock,
      logger,
      random,
      statusCache,
      demands: scheduler.demands,
      propose: async (command) => {
        await pause(clock, 2);
        if (command.type !== 'call-usage') state.commits += 1;
        return succeed(apply(command));
      },
      domains: () => scheduler.domains(),
      planner: { guaranteedWays: (_task, _call, { ways }) => ways },
      onUses: () => undefined,
      specOf: ({ id, needs, ...task }, inputSize) =>
        spec('typical', {
          taskId: id,
          tenant: tenantOf(task),
          ways: 2,
          inputSize: inputSize ?? 0,
          ...(needs && { needs }),
        }),
      awaitsBuild: () => null,
      dispatcher: {
        buildDispatch,
        traitsOf: ({ taskId }, _llc, type) => traits.get(type ? `${taskId} ${type}` : taskId) ?? {},
      },
      term: () => 1,
      call: async (to, request) =>
        mute.has(to) || request.type !== 'version-load'
          ? fail({ code: 'UNREACHABLE', message: '' })
          : succeed(await (nodes[ids.indexOf(to)] as Invocations).preload(request)),
    });
  let master = createMaster();
  master.start();
  /** Replaces the master with one that knows only the cluster state. */
  const elect = () => {
    master.stop();
    master = createMaster();
    master.start();
  };

  const launchOn =
    (node: string): NonNullable<Executor['launchResident']> =>
    async (order, listener, kill) => {
      if (faults.get(node) === 'broken') return notStarted('no interpreter');
      if (machine.fetchMs > 0) await pause(clock, machine.fetchMs);
      const process = new FakeResident(order, listener, kill);
      launched.push({ node, taskId: order.taskId, process });
      const cpu = { totalMs: machine.loadMs, sinceMs: null as number | null };
      const share = order.taskId.startsWith('compute') ? 1 : order.taskId.startsWith('mixed') ? 0.25 : 0;
      const cpuMs = () => cpu.totalMs + share * (clock.monotonicMs() - (cpu.sinceMs ?? clock.monotonicMs()));
      process.memoryBytes = () => machine.processBytes;
      process.sample = () => ({
        cpuMs: cpuMs(),
        queuedMs: 0,
        memoryBytes: machine.processBytes,
        isRunnable: false,
      });
      process.onCall = async (id, event) => {
        state.started += 1;
        if (faults.get(node) === 'crashing') return process.exit();
        if (faults.get(node) === 'throwing')
          return process.write(id, 'exception', JSON.stringify(A_FAULT.error));
        state.peak = Math.max(state.peak, ++state.running);
        await bodies.get(order.taskId)?.(Number(event));
        cpu.sinceMs = clock.monotonicMs();
        await pause(clock, Number(event));
        Object.assign(cpu, { totalMs: cpuMs(), sinceMs: null });
        state.running -= 1;
        process.write(id, 'value', '1');
      };
      clock.after(machine.loadMs, () =>
        faults.get(node) === 'damaged' ? process.exit() : process.write('-', 'ready'),
      );
      state.onLaunch(node, order.taskId, process);
      return succeed(process);
    };

  // The master knows only the first domain of each node.
  const topology = {
    domains: Array.from({ length: domains }, (_, id) => ({
      id,
      cpus: Array.from({ length: cpus }, (_, at) => id * cpus + at),
      ways: 16,
      wayBytes: 1,
    })),
  };
  /** By node, the address of the gateway that gets the daemon's calls. */
  const gateways = new Map<string, string>();
  const pools: ProcessPool[] = [];
  const nodes: Invocations[] = ids.map((id) => {
    const executor = Object.assign(new FakeExecutor(), {
      launchResident: launchOn(id),
      readMemory: () => ({
        totalBytes: machine.memoryBytes,
        availableBytes: machine.memoryBytes - alive(id) * machine.processBytes,
      }),
    });
    const pool = new ProcessPool({ executor, clock, random });
    pools.push(pool);
    const sites = new SiteSet({
      topology,
      clock,
      coRunners: new CoRunnerTracker(clock),
      pool,
      partitions: new UnenforcedPartitions({ reason: 'test' }, { topology }),
    });
    sites.start();
    const call: Mesh['call'] = async (_to, request) =>
      dropped.has(`${id} ${request.type}`)
        ? succeed({ type: 'not-master', master: null })
        : succeed(await master.handle(id, request as Parameters<typeof master.handle>[1]));
    const unlessHindered = <T>(outcome: T) => {
      const obstacle = obstacles.get(id);
      return obstacle === undefined ? outcome : fail(obstacle);
    };
    return new Invocations(leases, {
      stateStore,
      statusCache,
      clock,
      logger,
      sites,
      cpus,
      mesh: {
        id,
        call,
        async invoke(to, ...rest) {
          if (frozen.has(to)) await new Promise(() => {});
          return unreachable.has(to)
            ? NODE_UNREACHABLE
            : (nodes[ids.indexOf(to)] as Invocations).serve(...rest);
        },
      },
      leader: () => (state.hasMaster ? NODE_A : null),
      staleMs: () => (state.hasMaster ? 0 : null),
      peerTimeoutMs: 1000,
      isStoredStateWhole: () => true,
      isRemoved: () => false,
      localStarts: {
        place: (task) =>
          unlessHindered(
            succeed({
              spec: spec(`provisional-${task.id}`, { taskId: task.id }),
              assignment: assignment({ node: id }),
            }),
          ),
        order: (block) => unlessHindered(buildDispatch(block.spec)),
      },
      sizeOf: (_task, event) => Number(event),
      callGateway,
      // Without a gateway, a call takes the path of one that a gateway passes back.
      handOver: (taskId, call) => {
        const address = gateways.get(id);
        return address
          ? callGateway(address, taskId, call)
          : (nodes[ids.indexOf(id)] as Invocations).servePassed(taskId, call);
      },
      ...(history && { history }),
    });
  });
  for (const node of nodes) node.start();

  /** Makes a call, and resolves with `value`, `error`, or the error code if the call is refused. */
  const call = async (task: Task, ms = 10, via = 0, isAbandoned = () => false) => {
    const name = { name: task.name, tenant: tenantOf(task) };
    const answer = await invokeByName(
      nodes[via] as Invocations,
      name,
      { requestId: random.id(), event: Buffer.from(String(ms)) },
      random,
      isAbandoned,
    );
    return answer.ok ? answer.value.result.type : answer.error.code;
  };
  /** Makes simultaneous calls, and returns their distinct outcomes. */
  const burst = async (task: Task, calls: number, ms: number) => [
    ...new Set(await Promise.all(Array.from({ length: calls }, () => call(task, ms)))),
  ];
  /** Starts clients that call continuously for the rest of the test. Returns the growing list of outcomes. */
  const load = (task: Task, clients: number, ms = 100, entries = ids.length) => {
    const outcomes: string[] = [];
    const client = async (via: number) => {
      do outcomes.push(await call(task, ms, via));
      while (outcomes.at(-1) === 'value');
    };
    for (let each = 0; each < clients; each++) void client(each % entries);
    return outcomes;
  };
  const pass = async (ms: number) => {
    await new Promise(setImmediate);
    await clock.pass(ms);
  };
  const within = async <T>(ms: number, work: Promise<T>) =>
    Promise.race([work, await pass(ms).then(() => 'pending' as const)]);
  const states = () => stateStore.blocks.all().map((each) => each.state);
  const budget = () => stateStore.blocks.all().reduce((sum, each) => sum + processesOf(each), 0);
  return {
    ...world,
    state,
    machine,
    faults,
    bodies,
    traits,
    silent,
    dropped,
    elect,
    unreachable,
    obstacles,
    master,
    nodes,
    pools,
    gateways,
    launched,
    alive,
    call,
    burst,
    load,
    pass,
    within,
    tenant,
    states,
    budget,
    frozen,
    mute,
  };
}
