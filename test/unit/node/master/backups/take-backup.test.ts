import assert from 'node:assert/strict';
import { test } from 'node:test';
import { copyLimitMs } from '../../../../../node/master/backups/save-set.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { VOLUME_BYTES, type Volume, type VolumeRequest } from '../../../../../protocols/schema/volume.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { aVolume, mounting, putVolume } from '../../../../support/builders/volumes.ts';
import { NODE_B } from '../runs/scheduling-fixture.ts';
import { backupCluster } from './fixture.ts';

const membersOf = ({ volume, step }: VolumeRequest): Volume[] => [
  volume,
  ...((step.type === 'snapshot' && step.others) || []),
];

/** The function `f` mounts `db` and `uploads`. Each archive is its volume's id. */
function setUp() {
  const cluster = backupCluster();
  const { addVolume, apply, replies, repository } = cluster;
  const copies: string[] = [];
  const node = { refusal: (_ids: string[]): string | null => null, isOld: false };
  replies.snapshot = (request) => {
    const ids = membersOf(request).map(({ id }) => id);
    const message = node.refusal(ids);
    if (message !== null) return { type: 'refused', code: 'VOLUME', message };
    copies.push(node.isOld ? request.volume.id : ids.join('+'));
    const [archiveBytes = 0, ...otherArchiveBytes] = ids.map(({ length }) => length);
    return { type: 'volume', archiveBytes, ...(!node.isOld && { otherArchiveBytes }) };
  };
  replies.read = ({ volume }) => ({ type: 'volume', chunk: Buffer.from(volume.id) });
  const add = (name: string, changes: Partial<Volume> = {}) => addVolume({ id: name, name, ...changes });
  const deploy = (changes: Partial<Task>, ...names: string[]): void => {
    const mounts = names.map((name) => `${name}:/${name}`);
    assert.ok(apply({ type: 'task-create', task: mounting(changes, mounts) }).ok);
  };
  add('db');
  add('uploads');
  deploy({ id: 'f1' }, 'db', 'uploads');
  const unsaved = () =>
    cluster.stateStore.volumes.ready().flatMap(({ name, unsaved }) => (unsaved ? name : []));
  const saved = () =>
    repository.snapshots
      .filter(({ file }) => file.endsWith('.tar'))
      .map(({ file, content }) => `${file} ${content}`);
  return { ...cluster, node, copies, add, deploy, saved, unsaved, problem: () => cluster.backups.problem };
}

test("a function's volumes are copied together, and saved one by one", async () => {
  const { setUp: backUp, copies, saved, problem, open } = setUp();
  await backUp();
  assert.deepEqual(copies, ['db+uploads']);
  assert.deepEqual(saved(), ['default_db.tar db', 'default_uploads.tar uploads']);
  assert.deepEqual({ problem: problem(), jobs: open.size }, { problem: null, jobs: 0 });
});

test("another tenant's namesake, and a volume that only an earlier version mounts, are copied apart", async () => {
  const { setUp: backUp, copies, add, apply, deploy, problem } = setUp();
  apply(putTenant('acme'));
  add('db', { id: 'of-acme', tenant: 'acme' });
  add('cache');
  deploy({ id: 'f2' }, 'db', 'cache');
  await backUp();
  assert.deepEqual(copies.toSorted(), ['db+cache', 'of-acme', 'uploads']);
  assert.equal(problem(), null);
});

test('functions that share a volume are copied together', async () => {
  const { setUp: backUp, copies, add, deploy } = setUp();
  add('logs');
  deploy({ id: 'g1', name: 'g' }, 'uploads', 'logs');
  await backUp();
  assert.deepEqual(copies, ['db+uploads+logs']);
});

test('a function whose volumes are on two nodes cannot run, so each node copies its own', async () => {
  const { setUp: backUp, copies, add, deploy, problem } = setUp();
  add('moved', { node: NODE_B, nodeName: 'b' });
  deploy({ id: 'f2' }, 'db', 'uploads', 'moved');
  await backUp();
  assert.deepEqual({ copies, problem: problem() }, { copies: ['db+uploads', 'moved'], problem: null });
});

test('volumes that cannot be copied together are saved, but their set is not complete', async () => {
  const { setUp: backUp, node, saved, problem, repository, open } = setUp();
  node.refusal = (ids) => (ids.length > 1 ? 'the disk is too small' : null);
  await backUp();
  assert.equal(saved().length, 2);
  assert.match(problem() ?? '', /^the volume db may not fit its function's others.*the disk is too small/);
  assert.partialDeepStrictEqual((await repository.catalog()).backups, [
    { isComplete: false, isStateComplete: true, volumes: [{ isComplete: false }, { isComplete: false }] },
  ]);
  assert.equal(open.size, 0);
});

test('so are those on a node of 0.6.0, which copies only the first', async () => {
  const { setUp: backUp, node, saved, problem } = setUp();
  node.isOld = true;
  await backUp();
  assert.deepEqual(saved(), ['default_db.tar db', 'default_uploads.tar uploads']);
  assert.match(problem() ?? '', /may not fit its function's others.*upgrade fsched on node a/);
});

for (const step of ['snapshot', 'read'] as const)
  test(`a volume that fails its ${step} does not keep the function's others from being saved`, async () => {
    const { setUp: backUp, node, replies, saved, problem, unsaved } = setUp();
    const { read } = replies;
    if (step === 'snapshot') node.refusal = (ids) => (ids.includes('db') ? 'it is damaged' : null);
    else replies.read = (request) => (request.volume.id === 'db' ? null : (read?.(request) ?? null));
    await backUp();
    assert.deepEqual(saved(), ['default_uploads.tar uploads']);
    assert.match(problem() ?? '', /^the volume db was not saved \([^;]*\), so it has no complete backup$/);
    assert.deepEqual(unsaved(), ['db']);
  });

test('a volume that went back in time is left out of its group', async (t) => {
  const { setUp: backUp, service, copies, add, deploy, problem } = setUp();
  add('cache');
  deploy({ id: 'f2' }, 'db', 'uploads', 'cache');
  t.mock.method(service, 'view', async ({ name }: Volume) => ({
    status: name === 'db' ? 'went-back' : 'ready',
  }));
  await backUp();
  assert.deepEqual(copies, ['uploads+cache']);
  assert.match(problem() ?? '', /^the volume db was not saved \(it went back in time/);
});

test('a volume that is replaced during the copy of its group is saved with its new files', async () => {
  const { setUp: backUp, node, apply, saved } = setUp();
  node.refusal = (ids) => {
    if (ids.length === 1) return null;
    apply(putVolume({ id: 'new', name: 'uploads', state: 'creating' }));
    apply({ ...putVolume({ id: 'new', name: 'uploads' }, 'creating'), replaces: 'uploads' });
    return 'it was stopped';
  };
  await backUp();
  assert.deepEqual(saved(), ['default_db.tar db', 'default_uploads.tar new']);
});

test('a group has the time for the sum of its sizes', async () => {
  const { setUp: backUp, replies, clock, add, deploy, problem } = setUp();
  const large = { sizeBytes: 2 ** 32 };
  add('large', large);
  deploy({ id: 'f2' }, 'db', 'uploads', 'large');
  const { snapshot } = replies;
  replies.snapshot = (request) => {
    replies.snapshot = snapshot ?? assert.fail();
    clock.advance(copyLimitMs(aVolume(large)));
    return membersOf(request).length === 3 ? { type: 'volume-busy' } : null;
  };
  await backUp();
  assert.equal(problem(), null);
});

test('the time for the largest volume fits into a timer, which would otherwise expire at once', () => {
  assert.ok(copyLimitMs({ sizeBytes: VOLUME_BYTES.most }) < 2 ** 31);
});
