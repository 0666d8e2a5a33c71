import assert from 'node:assert/strict';
import { test } from 'node:test';
import { superseded } from '../../../../../node/calls/routing/successor.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { mounting, putVolume } from '../../../../support/builders/volumes.ts';
import { cluster } from './fixture.ts';

test('only a replaced version with a volume is refused, and a call follows only under the same terms', () => {
  const next = mounting({ id: 'f2' });
  assert.deepEqual(
    [superseded(handlerTask('f'), next), superseded(next, next), superseded(next, undefined)],
    [null, null, null],
  );
  assert.equal(superseded(mounting(), next)?.successor, next);
  for (const settings of [{ url: 'public' }, { urlPayload: '1.0' }] as const) {
    const refusal = superseded(mounting({ settings }), next);
    assert.deepEqual([refusal?.code, refusal?.successor], ['UNAVAILABLE', undefined]);
  }
});

test('a route refuses its queued calls once their version is replaced', async () => {
  const { apply, call, within } = cluster([mounting()]);
  apply(putVolume());
  void call(mounting(), 5000);
  const queued = Promise.race([1, 2, 3, 4].map(() => call(mounting(), 5000)));
  assert.equal(await within(600, queued), 'pending');
  apply({ type: 'task-create', task: mounting({ id: 'f2' }) });
  assert.equal(await within(600, queued), 'UNAVAILABLE');
});
