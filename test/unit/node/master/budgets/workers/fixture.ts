/** Workers on real hosts under a real master and scheduler, with fake processes. The nodes are called a, b and c. */
import { type FunctionConfig, toSettings } from '../../../../../../protocols/schema/function-config.ts';
import type { Task } from '../../../../../../protocols/schema/task.ts';
import { peerId } from '../../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../../support/builders/handler-task.ts';
import { cluster } from '../../../calls/routing/fixture.ts';
import { NODE_A, NODE_B } from '../../runs/scheduling-fixture.ts';

export const IDS = { a: NODE_A, b: NODE_B, c: peerId('c') };
export const nameOf = (id: string) => Object.entries(IDS).find(([, each]) => each === id)?.[0] ?? id;

/** Versions differ in a variable, unless `more` replaces it. */
export const version = (id: string, config: FunctionConfig, more: Partial<Task> = {}): Task => ({
  ...handlerTask('shop'),
  id,
  environment: [{ name: 'VERSION', value: id }],
  settings: toSettings(config),
  ...more,
});

export function workerCluster(tasks: Task[], nodes = 3) {
  const world = cluster(tasks, { ids: Object.values(IDS).slice(0, nodes) });
  const live = () => world.launched.filter(({ process }) => process.state !== 'ended');
  /** By node or version, after how long its processes exit. */
  const lifetimes = new Map<string, number>();
  const counts = { most: 0, least: Number.POSITIVE_INFINITY };
  world.state.onLaunch = (node, taskId, process) => {
    const ms = lifetimes.get(nameOf(node)) ?? lifetimes.get(taskId);
    if (ms !== undefined) world.clock.after(ms, () => process.state !== 'ended' && process.exit());
    process.onCall = () => void world.clock.after(200, () => process.exit({ exitStatus: 0 }));
    if (live().length <= counts.most) counts.least = Math.min(counts.least, live().length - 1);
    counts.most = Math.max(counts.most, live().length);
  };
  return {
    ...world,
    counts,
    lifetimes,
    /** Makes the running and future processes of a node or version exit. */
    damage(what: string, afterMs = 300) {
      lifetimes.set(what, afterMs);
      for (const { node, taskId, process } of live())
        if (nameOf(node) === what || taskId === what) process.exit();
    },
    deploy: (task: Task) => world.apply({ type: 'task-create', task }),
    /** Lists the processes after that time, as version and node. */
    async after(seconds: number) {
      await world.pass(seconds * 1000);
      return live()
        .map(({ taskId, node }) => `${taskId}@${nameOf(node)}`)
        .sort()
        .join(' ');
    },
    /** The nodes of all launches, without repetitions in a row. */
    journey: () =>
      world.launched
        .map(({ node }) => nameOf(node))
        .join('')
        .replace(/(.)\1+/g, '$1'),
    status: () => world.master.workers.statuses()[0],
    sick: () => world.master.healthWarning,
  };
}
