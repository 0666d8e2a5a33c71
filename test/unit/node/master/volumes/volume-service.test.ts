import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SWEEP_MS } from '../../../../../node/master/volumes/volume-service.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { aVolume, mounting, putVolume } from '../../../../support/builders/volumes.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { NODE_A } from '../runs/scheduling-fixture.ts';
import { codeOf, problemOf, volumeCluster } from './fixture.ts';

test('a deletion is completed when the node returns, or is removed', async () => {
  for (const returns of [true, false]) {
    const { service, apply, replies, rows, clock } = volumeCluster();
    service.start();
    apply(putVolume());
    replies.remove = () => null;
    assert.deepEqual([codeOf(await service.delete(aVolume())), rows()], ['OK', ['data a 16 deleted']]);
    assert.equal(codeOf(await service.delete(aVolume())), 'NOT_FOUND');
    if (returns) delete replies.remove;
    else apply({ type: 'member-remove', id: NODE_A, atMs: 1 });
    await clock.block(SWEEP_MS);
    assert.deepEqual(rows(), []);
  }
});

test('the sweep removes what an earlier master left, but no volume that is ready or being filled', async () => {
  const { service, apply, rows, clock, hosts, steps, open } = volumeCluster();
  service.start();
  apply(putVolume());
  apply(putVolume({ id: 'left', state: 'creating' }));
  await service.create(
    [{ wanted: aVolume({ name: 'new' }), fill: () => clock.block(SWEEP_MS).then(succeed) }],
    { hosts },
  );
  assert.deepEqual(
    [rows(), steps, open.size],
    [['data a 16 ready', 'new a 16 ready'], ['create', 'remove'], 0],
  );
  await service.delete(aVolume());
  assert.deepEqual(rows(), ['new a 16 ready']);
});

test('a node that is away during an import is never told to delete its files', async () => {
  const { service, apply, replies, rows, hosts } = volumeCluster();
  apply(putVolume());
  replies.remove = () => null;
  await service.create([{ wanted: aVolume(), replaces: aVolume() }], { hosts: hosts.slice(1) });
  assert.deepEqual(rows(), ['data b 16 ready']);
});

test('a refused change names its cause, and leaves nothing', async () => {
  const { service, apply, hosts, rows, refuse } = volumeCluster();
  apply(putVolume());
  apply({ type: 'task-create', task: mounting() });
  assert.match(problemOf(await service.delete(aVolume())), /^f uses/);
  assert.match(problemOf(await service.create([{ wanted: aVolume() }], { hosts })), /changed meanwhile/);
  assert.match(
    problemOf(await service.create([{ wanted: aVolume({ tenant: 'red' }) }], { hosts })),
    /tenant/,
  );
  refuse('create');
  assert.match(
    problemOf(await service.create([{ wanted: aVolume(), fill: unexpected }], { hosts })),
    /broken/,
  );
  await settled();
  assert.deepEqual(rows(), ['data a 16 ready']);
});

test('a busy node is asked again, but not by a master that is deposed or stopped', async () => {
  const { service, replies, steps, clock } = volumeCluster();
  const ask = async () => [codeOf(await service.open(aVolume()).ask({ type: 'pack' })), steps.length];
  service.start();
  replies.pack = () => ({ type: steps.length < 3 ? 'volume-busy' : 'volume' });
  assert.deepEqual(await ask(), ['OK', 3]);
  replies.pack = () => ({ type: 'refused', code: 'STALE', message: 'stale' });
  assert.deepEqual(await ask(), ['NO_MASTER', 4]);
  service.stop();
  assert.deepEqual([await ask(), clock.pending()], [['NO_MASTER', 4], []]);
});

test('the list shows which volumes are full', async () => {
  const { service, apply, replies } = volumeCluster();
  for (const id of ['v1', 'v2', 'v3']) apply(putVolume({ id, name: id }));
  replies.usage = ({ volume }) => ({
    type: 'volume',
    usage: { usedBytes: 1, isExact: true, isFull: volume.id === 'v2' },
  });
  assert.deepEqual(
    (await service.list(({ id }) => id !== 'v3')).map(({ status }) => status),
    ['ready', 'full'],
  );
});
