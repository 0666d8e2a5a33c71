/** A deploy replaces workers one at a time, and only those that it affects. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fingerprintOf } from '../../../../../../node/master/budgets/workers/fingerprint.ts';
import type { FunctionConfig } from '../../../../../../protocols/schema/function-config.ts';
import type { Task } from '../../../../../../protocols/schema/task.ts';
import { IDS, version, workerCluster } from './fixture.ts';

const scale = { worker: 3 };
const v1 = version('v1', { scale });
const countOf = (id: string, listed: string) => listed.split(`${id}@`).length - 1;

test('the first new worker must stay up before the others follow, one at a time', async () => {
  const { after, deploy, counts, status } = workerCluster([v1]);
  await after(15);
  deploy(version('v2', { scale }));
  assert.partialDeepStrictEqual(status(), { state: 'starting', running: 3, outdated: 3 });
  assert.equal(await after(10), 'v1@a v1@b v2@c');
  assert.partialDeepStrictEqual(status(), { state: 'starting', running: 3, outdated: 2 });
  assert.deepEqual([await after(2), await after(3)], ['v1@a v2@b v2@c', 'v2@a v2@b v2@c']);
  await after(11);
  assert.deepEqual([counts, status()?.state], [{ most: 3, least: 2 }, 'ready']);
});

test('a version that crashes replaces one worker, and a rollback restarts no other', async () => {
  const { after, deploy, damage, counts, status, sick, launched } = workerCluster([v1]);
  await after(15);
  damage('v2');
  deploy(version('v2', { scale }));
  assert.equal(await after(100), 'v1@a v1@b');
  assert.partialDeepStrictEqual(status(), { state: 'failing', running: 2, outdated: 2, failing: 1 });
  deploy({ ...v1, id: 'v3' });
  assert.deepEqual([await after(13), status()?.state, sick()], ['v1@a v1@b v3@c', 'ready', null]);
  assert.deepEqual(
    [counts, launched.filter(({ taskId }) => taskId === 'v1').length],
    [{ most: 3, least: 2 }, 3],
  );
});

test('a fix replaces the broken worker first', async () => {
  const { after, deploy, damage, counts } = workerCluster([v1]);
  await after(15);
  damage('v2');
  deploy(version('v2', { scale }));
  await after(30);
  deploy(version('v3', { scale }));
  assert.deepEqual([await after(5), await after(15), counts.least], ['v1@a v1@b v3@c', 'v3@a v3@b v3@c', 2]);
});

test('while the new version crashes, the old one replaces its own lost or failing workers', async () => {
  for (const fault of ['lost', 'sick']) {
    const { after, deploy, damage, silent } = workerCluster([v1]);
    await after(15);
    damage('v2');
    deploy(version('v2', { scale }));
    await after(30);
    if (fault === 'lost') silent.add(IDS.a);
    else damage('a');
    const listed = await after(25);
    assert.deepEqual([countOf('v1', listed), listed.includes('@a')], [2, false], fault);
  }
});

test('a version that no node can run stops no worker', async () => {
  const { after, deploy, status } = workerCluster([v1]);
  await after(15);
  deploy(version('v2', { scale: { worker: 3 } }, { needs: { memoryBytes: 2 ** 50 } }));
  assert.deepEqual([await after(30), status()?.state], ['v1@a v1@b v1@c', 'blocked']);
});

test('a change of the scale starts and stops only the difference', async () => {
  const { after, deploy } = workerCluster([v1]);
  const scaled = (id: string, worker: number) => ({
    ...v1,
    id,
    settings: { scale: [{ type: 'worker', value: worker }] },
  });
  await after(15);
  deploy(scaled('v2', 4));
  assert.equal(await after(15), 'v1@a v1@b v1@c v2@a');
  deploy(scaled('v3', 2));
  assert.equal(await after(15), 'v1@a v1@b');
});

test("a worker's fingerprint covers what it executes, and nothing else", () => {
  const processes = { worker: 'work', clock: 'tick' };
  const secrets = [{ name: 'key' }] as unknown as Task['secrets'];
  const base = version('v1', { processes }, { secrets });
  const restarts = (config: FunctionConfig, more: Partial<Task> = {}) =>
    fingerprintOf(base, 'worker') !==
    fingerprintOf(
      version('v1', { processes, ...config }, { id: 'v2', secrets, secretsFrom: 'v1', ...more }),
      'worker',
    );
  for (const config of [
    {},
    { scale },
    { url: 'public' },
    { max_instances: 2 },
    { serve: 'x' },
    { processes: { worker: 'work' } },
  ] as const)
    assert.equal(restarts(config), false, JSON.stringify(config));
  for (const config of [{ network: true }, { grace_seconds: 1 }, { processes: { worker: 'other' } }])
    assert.equal(restarts(config), true, JSON.stringify(config));
  const deployment = { ...(base.deployment ?? assert.fail()), revision: 3 };
  for (const more of [
    { sha256: 'f'.repeat(64) },
    { environment: [] },
    { needs: { cpus: 1 } },
    { secrets: [] },
    { secretsFrom: 'v2' },
    { deployment },
  ])
    assert.equal(restarts({}, more), true, JSON.stringify(more));
});
