/** Scenarios in which a node responds, but cannot do all of its work. */
import { availableParallelism } from 'node:os';
import { HungDisk } from '../../../support/hung-disk.ts';
import { ShiftedClock } from '../../../support/shifted-clock.ts';
import { blockService, damagePython } from '../calls/faults.ts';
import { PackageCopy } from '../calls/python.ts';
import { expected } from '../calls/report.ts';
import { DATABASE_ADDRESS } from '../calls/services.ts';
import { BROKER_ADDRESS } from './celery.ts';
import { GOAL_MS, reaction, type Scenario, startScene, suffer, workerMoves, workerStays } from './scene.ts';

const damaged = (name: string, title: string): Scenario => ({
  title,
  async play(stage) {
    const copy = stage.stack.use(new PackageCopy(name));
    const scene = await startScene(stage, { host: { command: copy.command } });
    return suffer(scene, damagePython(copy, scene.host), workerMoves);
  },
});

export const library = damaged(
  'encodings',
  "the host's Python library is damaged, so that Python cannot start",
);
export const module = damaged('xml', "the host's Python library lacks a package that the code imports");

export const database: Scenario = {
  title:
    'the database is unreachable from the host; its worker stays up, and retries its jobs until the repair',
  async play(stage) {
    const scene = await startScene(stage);
    return suffer(scene, blockService(stage, scene.host, DATABASE_ADDRESS), async () => []);
  },
};

export const broker: Scenario = {
  title: "the broker is unreachable from the only worker's node",
  async play(stage) {
    const scene = await startScene(stage);
    const blocked = blockService(stage, scene.host, BROKER_ADDRESS);
    const inject = (): void => {
      scene.celery.disconnectWorkers();
      blocked.inject();
    };
    return suffer(scene, { ...blocked, inject }, workerMoves);
  },
};

export const disk: Scenario = {
  title: "the host's disk hangs, and a new version is deployed",
  async play(stage) {
    const hung = new HungDisk(stage.cluster.nextDataDir);
    const scene = await startScene(stage, { host: { command: hung.command } });
    const { shop, host, master } = scene;
    const runs = (version: string): boolean => shop.running.some((each) => each.version === version);
    const isNamed = async (): Promise<boolean> => {
      const reasons: readonly string[] = (await master.get('/cluster')).json.health?.reasons ?? [];
      return reasons.some((reason) => reason.startsWith(host.name) && reason.includes('disk'));
    };
    return suffer(scene, { inject: () => hung.hang(), repair: () => hung.repair() }, async () => {
      const [, ...figures] = await Promise.all([
        shop.deploy('2'),
        reaction('health names the host', isNamed),
        reaction("the host's /readyz fails", async () => (await host.get('/readyz')).status === 503),
        reaction("the old version's worker stops", () => !runs('1')),
        reaction("the new version's worker runs", () => runs('2')),
        workerMoves(scene),
      ]);
      const { exitCode } = await shop.user.run('drain', host.name, '--timeout', `${GOAL_MS}ms`);
      return [...figures, expected('the exit status of a drain', String(exitCode), '0')];
    });
  },
};

export const clock: Scenario = {
  title: "the master's clock is 30 days ahead",
  async play(stage) {
    const shifted = new ShiftedClock(`${stage.cluster.nextDataDir}.clock`);
    const scene = await startScene(stage, {
      master: { command: shifted.command(), flags: ['--keep-runs-for', '7d'] },
    });
    const fault = {
      inject: () => shifted.set(scene.master, { aheadMs: 30 * 86_400_000 }),
      repair: () => shifted.set(scene.master, {}),
    };
    return suffer(scene, fault, workerStays);
  },
};

export const overload: Scenario = {
  title: "direct calls ask for twice the machine's CPU time",
  async play(stage) {
    const scene = await startScene(stage);
    const busy = { name: 'busy', event: { cpu_ms: 100 }, patienceMs: 2000 };
    await stage.deploy(scene.host, busy);
    const gapMs = busy.event.cpu_ms / (2 * availableParallelism());
    let timer: NodeJS.Timeout | undefined;
    const inject = (): void => {
      timer = stage.stack.use(setInterval(() => void stage.caller.call(scene.host, busy), gapMs));
    };
    return suffer(scene, { inject, repair: () => clearInterval(timer) }, workerStays);
  },
};
