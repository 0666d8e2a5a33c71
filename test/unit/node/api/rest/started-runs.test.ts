/** Which runs a function may read, when a member passes its request on. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { request } from 'node:http';
import { test } from 'node:test';
import { encodeClaim } from '../../../../../node/calls/http/client.ts';
import { CLAIM_HEADER } from '../../../../../node/calls/http/http-headers.ts';
import { FEATURES } from '../../../../../protocols/schema/features.ts';
import { spec, stateAtLevel, TASK } from '../../cluster/state/fixtures.ts';
import { other, startRest } from './harness.ts';
import { StubNode } from './stub-node.ts';

/** Returns the statuses for a run that the function `sort` has started, and for one that no function has. */
async function statusesFor(name: string, level: number = FEATURES.startedRuns.level) {
  const state = stateAtLevel(level);
  for (const each of [spec('own', { startedBy: TASK.id }), spec('foreign')])
    state.apply({ type: 'run-create', spec: each, assignment: null });
  await using rest = await startRest({}, new StubNode(state));
  const headers = { [CLAIM_HEADER]: encodeClaim({ calls: [], callers: [`default/${name}`] }) };
  const statuses: number[] = [];
  for (const id of ['own', 'foreign']) {
    const stream = await other(rest).open();
    const sent = request({ path: `/runs/${id}`, headers, createConnection: () => stream });
    const [{ statusCode }] = await once(sent.end(), 'response');
    statuses.push(statusCode);
    sent.destroy();
  }
  return statuses;
}

test('a function reads only the run that it has started', async () => {
  assert.deepEqual(await statusesFor(TASK.name), [200, 404]);
});

test('a function without an id does not own the runs that no function has started', async () => {
  assert.deepEqual(await statusesFor('deleted'), [404, 404]);
  assert.deepEqual(await statusesFor(TASK.name, FEATURES.startedRuns.level - 1), [404, 404]);
});
