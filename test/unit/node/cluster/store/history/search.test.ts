import assert from 'node:assert/strict';
import { test } from 'node:test';
import { listRuns } from '../../../../../../node/api/service/run-list.ts';
import type { RunFilter } from '../../../../../../node/api/service/run-page.ts';
import { TASK } from '../../state/fixtures.ts';
import { setUp } from './rig.ts';

async function find(rig: ReturnType<typeof setUp>, filter: Partial<RunFilter>) {
  const page = await listRuns(
    { state: null, taskId: null, within: null, limit: 100, after: null, ...filter },
    rig,
  );
  return { ...page, ids: page.runs.map(({ spec }) => spec.id) };
}

test('a run search gives the same pages before and after archiving, and stays within the tenant', async () => {
  const rig = setUp();
  for (const id of ['xa1', 'xb1', 'xa2', 'xa3']) rig.end(id);
  rig.end('xa4', { tenant: 'other' });
  const filter = { search: ` XA ${TASK.name}@1`, within: 'default', limit: 2 };
  for (const isArchived of [false, true]) {
    if (isArchived) await rig.tick();
    assert.equal(rig.stateStore.archive.segments.length > 0, isArchived);
    const first = await find(rig, filter);
    const second = await find(rig, { ...filter, after: first.next });
    assert.deepEqual([first.ids, second.ids, second.total, second.next], [['xa3', 'xa2'], ['xa1'], 3, null]);
    assert.equal((await find(rig, { ...filter, search: 'xa4' })).total, 0);
    assert.equal((await find(rig, { function: { tenant: 'default', name: TASK.name } })).total, 5);
    assert.equal((await find(rig, { function: { tenant: 'other', name: TASK.name } })).total, 0);
  }
});

test('a run search reports how many runs it did not read, and still finds those runs by id', async () => {
  const rig = setUp();
  // Each tenant has its own segment.
  for (let index = 0; index < 23; index += 1) rig.end(`x${index}`, { tenant: `t${index}` });
  await rig.tick();
  const { total, unsearched } = await find(rig, { search: 'x' });
  assert.deepEqual([total, unsearched], [20, 3]);
  assert.deepEqual((await find(rig, { search: 'x0' })).ids, ['x0']);
  assert.deepEqual((await find(rig, { search: 'x', within: 't0' })).ids, ['x0']);
});
