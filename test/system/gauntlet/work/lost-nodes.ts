/** Scenarios in which nodes are unreachable or dead, and return. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { DaemonProcess } from '../../../support/daemon-process.ts';
import { cutLink, dropPackets, pauseDaemon } from '../calls/faults.ts';
import { killPythonInstances } from '../calls/python.ts';
import { atMost, type Figure } from '../calls/report.ts';
import {
  ensure,
  reaction,
  type Scenario,
  type Scene,
  startScene,
  suffer,
  workerMoves,
  workerStays,
} from './scene.ts';

/** Well beyond the time after which a restarted node uses its stored state. */
const BOOT_WATCH_MS = 25_000;

const kill = (...nodes: DaemonProcess[]) => Promise.all(nodes.map((node) => node.kill('SIGKILL')));
const boot = (...nodes: DaemonProcess[]) => Promise.all(nodes.map((node) => node.start()));

const unreachable = (title: string, faultOf: typeof cutLink, observe: typeof workerMoves): Scenario => ({
  title,
  async play(stage) {
    const scene = await startScene(stage);
    return suffer(scene, faultOf(stage, scene), observe);
  },
});

export const link = unreachable(
  'the entry node cannot reach the host, and the master reaches both',
  cutLink,
  workerStays,
);
export const pause = unreachable("SIGSTOP of the host's daemon", pauseDaemon, workerMoves);
export const drop = unreachable("the host's packets are dropped", dropPackets, workerMoves);

export const quorum: Scenario = {
  title: 'two of three nodes are killed, and then the worker crashes',
  async play(stage) {
    const scene = await startScene(stage);
    const { shop, load, host, master, entry } = scene;
    return suffer(
      scene,
      { inject: () => kill(master, entry), repair: () => boot(master, entry) },
      async () => {
        const stays = await workerStays(scene);
        const { length } = shop.workers;
        await load.untilMidJob();
        killPythonInstances(host);
        return [
          stays,
          await reaction('the worker restarts without a master', () => shop.workers.length > length),
        ];
      },
    );
  },
};

/** Call this when the host has just booted. */
async function startsNoWorker({ shop, host }: Scene): Promise<Figure> {
  const bootedAtMs = performance.now();
  await sleep(BOOT_WATCH_MS);
  const started = shop.workers.filter(({ node, untilMs }) => node === host.name && untilMs > bootedAtMs);
  return atMost('old workers that the host starts', started.length, 0);
}

export const removed: Scenario = {
  title: 'the host dies, is removed, and boots again',
  async play(stage) {
    const scene = await startScene(stage);
    const { host, master } = scene;
    const remove = () => master.request(`/cluster/workers/${host.peer}`, { method: 'DELETE' });
    const knows = async (): Promise<boolean> =>
      /was removed/.test(JSON.stringify((await host.get('/healthz')).json));
    return suffer(scene, { inject: () => kill(host) }, async () => {
      const moves = await workerMoves(scene);
      await ensure('the removal', async () => (await remove()).status === 200);
      await boot(host);
      return [
        moves,
        ...(await Promise.all([reaction('the host reports its removal', knows), startsNoWorker(scene)])),
      ];
    });
  },
};

export const absent: Scenario = {
  title: 'the host misses a deploy that rotates a secret, and boots first after a power failure',
  async play(stage) {
    const scene = await startScene(stage);
    const { shop, load, host, master, entry } = scene;
    return suffer(scene, { inject: () => kill(host), repair: () => boot(master, entry) }, async () => {
      await shop.deploy('2');
      await ensure("the new version's worker", () => shop.running.some(({ version }) => version === '2'));
      await ensure('an empty queue', () => stage.executions.some(({ id }) => id === load.jobs.at(-2)?.id));
      await load.untilMidJob();
      await kill(master, entry);
      await boot(host);
      return startsNoWorker(scene);
    });
  },
};
