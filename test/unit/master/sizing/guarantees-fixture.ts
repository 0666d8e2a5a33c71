/** Cache guarantees over a real state store, ledger and scheduler. By default, a process needs 4 of 16 ways. */
import { Guarantees } from '../../../../node/master/instances/guarantees.ts';
import { InstanceLedger } from '../../../../node/master/instances/ledger.ts';
import { NOTHING_KNOWN } from '../../../../predictor/types.ts';
import type { CapacityNotice } from '../../../../protocols/schema/capacity.ts';
import type { Command } from '../../../../protocols/schema/command.ts';
import { SUPPORTED_LEVEL } from '../../../../protocols/schema/features.ts';
import { type CallSample, isGuarantee } from '../../../../protocols/schema/instance.ts';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { profileOf } from '../../../builders/entities.ts';
import { handlerTask } from '../../../builders/handler-task.ts';
import { settled } from '../../../support/fake-clock.ts';
import { silentLogger as logger } from '../../../support/silent-logger.ts';
import { assignment, spec } from '../../state/fixtures.ts';
import { NODE_A, notice, setUp } from '../runs/scheduling-fixture.ts';

export const enforcing = (node = NODE_A, cpus = 4): CapacityNotice => ({
  ...notice(node, 16, cpus),
  enforcement: 'enforced',
  featureLevel: SUPPORTED_LEVEL,
});

/** A curve that is twice as slow with fewer than `needed` cache ways. */
const cliffAt = (needed: number, ways: number): number[] =>
  Array.from({ length: ways }, (_, at) => (at + 1 < needed ? 2 : 1));

export function guaranteed(nodes = [enforcing()], curveOf = cliffAt) {
  const world = setUp({ nodes, queueLimit: 100 });
  const { stateStore, apply, clock, scheduler, statusCache } = world;
  apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: nodes.map(({ node }) => node) });
  const commits: Command[] = [];
  const propose = async (command: Command) => {
    commits.push(command);
    return succeed(apply(command));
  };
  let ids = 0;
  const common = { stateStore, statusCache, clock, logger, propose, scheduler, demands: scheduler.demands };
  const ledger = new InstanceLedger(common);
  ledger.start();
  const create = () =>
    new Guarantees({
      ...{ ...common, ledger, term: () => 1, domains: () => scheduler.domains() },
      random: { next: () => 0, id: () => `g${++ids}` },
      // In these tests, the input size is the number of cache ways that a process needs.
      planner: {
        expected: ({ taskId, inputSize }, { ways }) =>
          stateStore.profiles(taskId).length === 0
            ? null
            : {
                predictedCurve: { ...NOTHING_KNOWN, mode: 'ASSISTED', slowdown: curveOf(inputSize, ways) },
                waiting: 0,
              },
      },
    });
  const master = { guarantees: create() };
  const tasks: Task[] = [];
  const typical = (task: Task) =>
    spec('typical', {
      ...{ taskId: task.id, tenant: tenantOf(task), inputSize: 0, sizeGuess: { field: null } },
      ...{ yields: true, needs: { memoryBytes: 2 ** 28 } },
    });
  clock.every(1000, world.reportAll);
  clock.every(250, () => {
    for (const task of tasks) master.guarantees.review(task, typical(task));
  });

  const benchmark = ({ id }: Task, inputSize = 4) =>
    apply({ type: 'profile-put', profile: profileOf({ taskId: id, inputSize }) });
  const addBlock = (task: Task, node = NODE_A, processes = 8) =>
    ledger.create({
      spec: { ...typical(task), id: `b${++ids}` },
      assignment: assignment({ node }),
      ...{ state: 'active', isAllocated: false, processes },
    });
  /** Deploys a function with a slowdown target of 1.1 and one block of processes. */
  const deploy = async (name: string, { size = 4 as number | null, changes = {} as Partial<Task> } = {}) => {
    const task = { ...handlerTask(name), settings: { maxSlowdown: 1.1 }, ...changes };
    apply({ type: 'task-create', task });
    if (size !== null) benchmark(task, size);
    tasks.push(task);
    await addBlock(task);
    await pass(250);
    return task;
  };
  const pass = async (ms: number) => {
    await clock.pass(ms);
    await settled();
  };
  const records = ({ id }: Task) => stateStore.instances.ofTask(id).filter(isGuarantee);
  /** The cache ways of each of the task's active guarantees. */
  const ways = (task: Task) =>
    records(task).flatMap((each) => (each.state === 'active' ? each.assignment.ways : []));
  /** Removes the draining records, as if their nodes had confirmed. */
  const removeDrained = () =>
    Promise.all(stateStore.instances.all().map((each) => each.state === 'draining' && ledger.remove(each)));
  const report = ({ id }: Task, cpus: number, samples: readonly CallSample[] = []) =>
    master.guarantees.observe(NODE_A, [
      { taskId: id, domain: 0, cpuShare: 1, cpus, memoryBytes: null, samples },
    ]);
  const elect = () => {
    master.guarantees = create();
  };
  const cost = (task: Task) =>
    scheduler.domains().map((each) => master.guarantees.cost(task, typical(task), each));
  const covered = (task: Task) =>
    scheduler.domains().map((each) => master.guarantees.coveredCpus(task, typical(task), each));
  return {
    ...{ ...world, commits, ledger, deploy, benchmark, addBlock, pass },
    ...{ records, ways, removeDrained, report, elect, cost, covered },
  };
}

export const samples = (count: number, cpuMs: number, cache: Partial<CallSample['cache']>, inputSize = 4) =>
  Array.from(
    { length: count },
    (): CallSample => ({
      inputSize,
      cpuMs,
      cache: { class: 'guaranteed', ways: 4, mask: null, enforcement: 'enforced', ...cache },
    }),
  );
