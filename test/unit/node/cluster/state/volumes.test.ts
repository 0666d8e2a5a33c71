import assert from 'node:assert/strict';
import { test } from 'node:test';
import { userOf } from '../../../../../node/cluster/state/volumes.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { aVolume, mounting, putVolume } from '../../../../support/builders/volumes.ts';
import { NODE_A, NODE_B } from '../../master/runs/scheduling-fixture.ts';
import { codeOf, stateAtLevel, TASK } from './fixtures.ts';

function setUp(level = SUPPORTED_LEVEL) {
  const { stateStore, apply } = stateAtLevel(level);
  const run = (command: Command) => codeOf(apply(command));
  return { stateStore, volumes: stateStore.volumes, run };
}

test('a volume needs its feature, its tenant and the expected state', () => {
  const { run } = setUp();
  assert.equal(setUp(6).run(putVolume()), 'STALE');
  assert.deepEqual(
    [putVolume({ tenant: 'red' }), putVolume({}, 'creating'), putVolume(), putVolume()].map(run),
    ['NOT_FOUND', 'STALE', 'OK', 'STALE'],
  );
});

test('a volume prevents the deletion of its tenant until it is deleted itself', () => {
  const { run } = setUp();
  const remove = { type: 'tenant-delete', name: 'red' } as const;
  run(putTenant('red'));
  run(putVolume({ tenant: 'red' }));
  assert.equal(run(remove), 'IN_USE');
  run(putVolume({ tenant: 'red', state: 'deleted' }, 'ready'));
  assert.equal(run(remove), 'OK');
});

test('an import replaces only the volume that it names, and only a deleted row is forgotten', () => {
  const { run, volumes } = setUp();
  run(putVolume({ id: 'v2', state: 'creating' }));
  run(putVolume());
  const ready = putVolume({ id: 'v2' }, 'creating');
  const forget = { type: 'volume-forget', id: 'v1' } as const;
  assert.deepEqual([run(ready), run(forget), volumes.ready()], ['EXISTS', 'STALE', [aVolume()]]);
  assert.deepEqual(
    [run({ ...ready, replaces: 'v1' }), run(forget), volumes.all()],
    ['OK', 'OK', [ready.volume]],
  );
});

test('a volume in use can grow, but cannot be deleted', () => {
  const { run } = setUp();
  const remove = putVolume({ state: 'deleted' }, 'ready');
  run(putVolume());
  run({ type: 'task-create', task: mounting() });
  assert.deepEqual([run(remove), run(putVolume({ sizeBytes: 2 ** 30 }, 'ready'))], ['IN_USE', 'OK']);
  run({ type: 'task-create', task: mounting({ id: 'f2' }, ['other:/data']) });
  run({ type: 'task-create', task: mounting({ id: 'red', tenant: 'red' }) });
  assert.equal(run(remove), 'OK');
});

test('a function keeps its volume against one that was staged before its newest version', () => {
  const staged = mounting({ id: 'g', name: 'g', staged: true });
  assert.equal(userOf(aVolume(), [staged, mounting()], () => mounting())?.id, 'f');
  assert.equal(userOf(aVolume(), [mounting(), staged], () => undefined)?.id, 'g');
});

test('a version runs only where all its volumes are', () => {
  const { run, volumes } = setUp();
  const both = mounting({}, ['data:/a', 'gone:/b']);
  run(putVolume());
  assert.deepEqual(
    [TASK, mounting(), both, mounting({ tenant: 'red' })].map((task) => volumes.areOn(task, NODE_A)),
    [true, true, false, false],
  );
  assert.deepEqual([volumes.areOn(mounting(), NODE_B), volumes.describe(TASK)], [false, null]);
  assert.match(volumes.describe(both) ?? '', /data is on node a.*gone was deleted/);
});

test('several volumes are replaced together or not at all', () => {
  const replaceBoth = (level: number, secondId: string) => {
    const { run, volumes } = setUp(level);
    for (const name of ['a', 'b']) {
      run(putVolume({ id: `old-${name}`, name }));
      run(putVolume({ id: `new-${name}`, name, state: 'creating' }));
    }
    const others = [{ volume: aVolume({ id: 'new-b', name: 'b' }), replaces: secondId }];
    const code = run({ ...putVolume({ id: 'new-a', name: 'a' }, 'creating'), replaces: 'old-a', others });
    return `${code} ${volumes.ready().map(({ id }) => id)}`;
  };
  assert.equal(replaceBoth(SUPPORTED_LEVEL, 'old-b'), 'OK new-a,new-b');
  assert.equal(replaceBoth(SUPPORTED_LEVEL, 'another'), 'EXISTS old-a,old-b');
  assert.equal(replaceBoth(10, 'old-b'), 'STALE old-a,old-b');
});
