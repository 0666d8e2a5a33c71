import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readdirSync, statSync } from 'node:fs';
import { test } from 'node:test';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { PreviousRuns } from '../../../../../node/worker/exec/previous-runs.ts';
import { removeDirectoryOf } from '../../../../../node/worker/isolation/aside.ts';
import { CleanupRetry } from '../../../../../node/worker/workspace/cleanup-retry.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

function restart(root: string, signal = new AbortController().signal): PreviousRuns {
  const ports = { clock: systemClock, logger: silentLogger };
  return new PreviousRuns([root], { ...ports, leftovers: new CleanupRetry(ports), signal });
}

test('the name of a lost run is free at once, and the later removal spares a new run of that name', async () => {
  using root = scratch({ 'lost-1/file': '' });
  const previous = restart(root.at('.'));
  assert.equal(await previous.end(), true);
  assert.equal(readdirSync(root.at('.')).length, 1, 'the directory is not removed yet');
  mkdirSync(root.at('lost-1'));
  await previous.remove();
  assert.deepEqual(readdirSync(root.at('.')), ['lost-1']);
});

test('a node that stops leaves the removal to its next start', async () => {
  using root = scratch({ 'lost-1/file': '' });
  const stopped = restart(root.at('.'), AbortSignal.abort());
  await stopped.end();
  await stopped.remove();
  assert.equal(readdirSync(root.at('.')).length, 1);
  const next = restart(root.at('.'));
  await next.end();
  await next.remove();
  assert.deepEqual(readdirSync(root.at('.')), []);
  assert.equal(await restart(root.at('.')).end(), false);
});

test("the cleanup of a user removes its directory, also if moved aside, but not another user's", async () => {
  using root = scratch({ 'lost-1/file': '' });
  const directory = root.at('lost-1');
  const { uid } = statSync(directory);
  await restart(root.at('.')).end();
  mkdirSync(directory);
  await removeDirectoryOf(uid + 1, directory);
  assert.equal(existsSync(directory), true);
  await removeDirectoryOf(uid, directory);
  assert.deepEqual(readdirSync(root.at('.')), []);
});
