/** When the master stores which image in the background. Each download lasts until the test fails it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Pull } from '../../../../../node/code/images/layer-sources.ts';
import { ImageKeeper } from '../../../../../node/master/functions/image-keeper.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { stateWithTask } from '../../cluster/state/fixtures.ts';

const PERIOD_MS = 5000;

function version(sha256: string, changes = {}) {
  const variants = [{ architecture: 'amd64', layers: [{ sha256, diffId: sha256, size: 1 }] }];
  const image = { sha256, variants, source: { registry: 'registry.invalid', repository: 'r' } };
  return { id: sha256, sha256, deployment: { image }, ...changes };
}

async function started(tasks: readonly object[]) {
  const clock = new FakeClock();
  const downloads: { readonly name: string; readonly signal: AbortSignal; readonly end: () => void }[] = [];
  const keep = ({ sha256: name }: Pull, _layer: unknown, signal: AbortSignal) =>
    new Promise((resolve) => downloads.push({ name, signal, end: () => resolve(fail({ code: 'MISSING' })) }));
  const { registryLogins } = stateWithTask().stateStore;
  const keeper = new ImageKeeper({ maxFileBytes: 1 }, {
    stateStore: { registryLogins, featureLevel: 5, tasks: () => tasks, members: () => [] },
    files: { reserve: () => succeed(null) },
    images: { keep },
    clock,
    logger: silentLogger,
  } as never);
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
