/** When the master stores which image in the background. Each download lasts until the test fails it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  ImageKeeper,
  type ImageKeeperDependencies,
} from '../../../../../node/master/functions/image-keeper.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { imageVariant } from '../../../../support/builders/images.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const PERIOD_MS = 5000;

function version(sha256: string, changes: Partial<Task> = {}): Task {
  const variants = [imageVariant({ layers: [{ sha256, diffId: sha256, size: 1 }] })];
  const image = { sha256, variants, source: { registry: 'registry.invalid', repository: 'r' } };
  return {
    ...TASK,
    id: sha256,
    sha256,
    deployment: { handler: null, dependencies: null, image },
    ...changes,
  };
}

async function started(tasks: readonly Task[]) {
  const clock = new FakeClock();
  const downloads: { readonly name: string; readonly signal: AbortSignal; readonly end: () => void }[] = [];
  const keep: ImageKeeperDependencies['images']['keep'] = ({ sha256: name }, _layer, signal) =>
    new Promise((resolve) =>
      downloads.push({ name, signal, end: () => resolve(fail({ code: 'MISSING', message: 'm' })) }),
    );
  const { registryLogins } = stateWithTask().stateStore;
  const keeper = new ImageKeeper(
    { maxFileBytes: 1 },
    {
      stateStore: { registryLogins, tasks: () => tasks, members: () => [] },
      files: { reserve: () => succeed(new DisposableStack()) },
      statusCache: { get: () => undefined },
      secretService: { open: () => assert.fail() },
      replicate: () => assert.fail(),
      propose: () => assert.fail(),
      images: { keep },
      clock,
      logger: silentLogger,
    },
  );
  keeper.start();
  await clock.block(PERIOD_MS);
  const failAll = (): Promise<void> => {
    for (const { end } of downloads) end();
    return settled();
  };
  return { clock, keeper, downloads, failAll, names: () => downloads.map(({ name }) => name) };
}

test('each tenant stores one image at a time, the newest first, and no staged one', async () => {
  const { clock, names, failAll } = await started([
    version('other', { tenant: 'other' }),
    version('old'),
    version('new'),
    version('staged', { staged: true }),
  ]);
  await clock.block(PERIOD_MS);
  assert.deepEqual(names(), ['new', 'other']);
  await failAll();
  assert.deepEqual(names(), ['new', 'other', 'old']);
});

test('a stopped keeper aborts its download, and starts no other', async () => {
  const { clock, keeper, downloads, names, failAll } = await started([version('old'), version('new')]);
  keeper.stop();
  await failAll();
  assert.deepEqual([names(), downloads[0]?.signal.aborted, clock.pending()], [['new'], true, []]);
});

test('the retry delay of an image goes with its last version', async () => {
  const tasks = [version('a')];
  const { clock, names, failAll } = await started(tasks);
  await failAll();
  await clock.block(2 * PERIOD_MS);
  await failAll();
  const removed = tasks.splice(0);
  await clock.block(PERIOD_MS);
  tasks.push(...removed);
  await clock.block(PERIOD_MS);
  assert.deepEqual(names(), ['a', 'a', 'a']);
});
