/** Sets up three nodes under steady jobs and events, with the worker on the host, and times a fault among them. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { DaemonProcess } from '../../../support/daemon-process.ts';
import { atMost, type Figure, inSeconds, within } from '../calls/report.ts';
import type { NodeSetup, Stage } from '../calls/stage.ts';
import { type Fault, makeMaster, type Roles, startThreeNodes, timeUntil } from '../calls/three-nodes.ts';
import { finishOf, type Item, lossesOf, PROMPT_MS, recoveryMs } from './analysis.ts';
import { type Celery, startCelery } from './celery.ts';
import { EVENT_FUNCTION, HOST_LABEL, Load } from './load.ts';
import { Shop } from './shop.ts';

/** The shortest duration of a fault. It lasts longer while a scenario waits for a goal. */
export const FAULT_MS = 15_000;
/** The goal for every reaction to a fault. A scenario waits twice as long. */
export const GOAL_MS = 30_000;
/** A job or event that has not ended this long after the load is lost. It exceeds a worker's longest restart delay. */
const SETTLING_MS = 120_000;

export interface Scene extends Roles {
  readonly stage: Stage;
  readonly shop: Shop;
  readonly celery: Celery;
  readonly load: Load;
}

export interface Outcome {
  readonly figures: readonly Figure[];
  readonly violations: readonly string[];
  readonly checked: string;
}

export interface Scenario {
  readonly title: string;
  /** It throws if the fault did not hit as intended. */
  play(stage: Stage): Promise<Outcome>;
}

/** Waits for a precondition of a scenario. */
export async function ensure(what: string, probe: () => boolean | Promise<boolean>): Promise<void> {
  assert.ok(Number.isFinite(await timeUntil(SETTLING_MS, probe)), `not in time: ${what}`);
}

export async function startScene(
  stage: Stage,
  setups: Partial<Record<keyof Roles, NodeSetup>> = {},
  workerFlags: readonly string[] = [],
): Promise<Scene> {
  const deployed = Promise.withResolvers<Pick<Scene, 'shop' | 'celery'>>();
  const labelled = { ...setups.host, flags: ['--label', HOST_LABEL, ...(setups.host?.flags ?? [])] };
  const roles = await startThreeNodes(stage, { ...setups, host: labelled }, async (host) => {
    const shop = new Shop(stage, host);
    deployed.resolve({ shop, celery: await startCelery(shop.directory, stage.stack) });
    await shop.deploy('1', 1, ...workerFlags);
    await shop.deployHandler(EVENT_FUNCTION);
    await ensure('the first worker', () => shop.running.length > 0);
  });
  const { shop, celery } = await deployed.promise;
  shop.user.node = roles.entry;
  const blobsOf = ({ dataDir }: DaemonProcess): Set<string> => new Set(readdirSync(join(dataDir, 'blobs')));
  await ensure('the code on a second node', () => blobsOf(roles.master).isSupersetOf(blobsOf(roles.host)));
  const scene = { ...roles, stage, shop, celery, load: stage.stack.use(new Load(roles.entry, celery)) };
  await sleep(PROMPT_MS);
  await ensure('an event on the host', () =>
    stage.executions.some(
      ({ id, node }) => node === roles.host.name && scene.load.events.some((event) => event.id === id),
    ),
  );
  await ensure('prompt jobs and events', () => isPrompt(scene));
  assert.equal(shop.running.map(({ node }) => node).join(), roles.host.name, 'the worker has left the host');
  return scene;
}

/** Whether a recent job and a recent event have finished. */
function isPrompt({ stage, load }: Scene): boolean {
  const isDone = (item: Item): boolean =>
    performance.now() - item.sentAtMs < PROMPT_MS && finishOf(item, stage.executions) !== undefined;
  return load.jobs.some(isDone) && load.events.some(isDone);
}

/** Measures the time until the probe is true. */
export const reaction = async (what: string, probe: () => boolean | Promise<boolean>): Promise<Figure> =>
  within(what, await timeUntil(2 * GOAL_MS, probe), GOAL_MS);

export const workerMoves = ({ shop, host }: Scene): Promise<Figure> =>
  reaction('the worker runs on another node', () => shop.running.some(({ node }) => node !== host.name));

export async function workerStays({ shop }: Scene): Promise<Figure> {
  await sleep(FAULT_MS);
  return atMost('workers that were stopped', shop.workers.length - shop.running.length, 0);
}

/**
 * Injects the fault, repairs it once `observe` has its figures, and follows every job and event to its end.
 */
export async function suffer(
  scene: Scene,
  fault: Partial<Fault>,
  observe: (scene: Scene) => Promise<Figure | Figure[]>,
): Promise<Outcome> {
  const { stage, shop, load, master } = scene;
  await makeMaster(stage, master);
  await load.untilMidJob();
  const fromMs = performance.now();
  await fault.inject?.();
  const [observed] = await Promise.all([observe(scene), fault.during?.(), sleep(FAULT_MS)]);
  const lastedMs = performance.now() - fromMs;
  if (master.isUp && (await master.get('/healthz')).json.role !== 'master')
    stage.notes.push(`${master.name} lost its leadership during the fault`);
  await fault.repair?.();
  await sleep(PROMPT_MS);
  const whole = await reaction(
    'afterwards, one worker runs and new work is prompt',
    () => shop.running.length === 1 && isPrompt(scene),
  );
  await load.finish();
  const losses = (): string[] => lossesOf(load.jobs, load.events, stage.executions);
  await timeUntil(SETTLING_MS, () => load.poll().then(() => losses().length === 0));

  const { jobs, steadyEvents: events } = load;
  const unfailed = events.filter(({ end }) => end !== 'failed');
  const figures = [
    { what: 'the fault lasted', seen: inSeconds(lastedMs) },
    { what: 'time to recovery of jobs', seen: inSeconds(recoveryMs(jobs, stage.executions, fromMs)) },
    { what: 'time to recovery of events', seen: inSeconds(recoveryMs(unfailed, stage.executions, fromMs)) },
    { what: 'events that were not accepted', seen: `${jobs.length - events.length} of ${jobs.length}` },
    atMost('events that failed despite two retries', events.length - unfailed.length, 0, events.length),
    ...[observed].flat(),
    whole,
  ];
  return { figures, violations: losses(), checked: `${jobs.length} jobs and ${load.events.length} events` };
}
