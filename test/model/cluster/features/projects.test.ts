import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Caller, RAW } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';

test('a project gives no token more than its scope, and the removal of its trigger is audited', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const withScope = async (scope: string) =>
    cluster.first.as(await api.ok('POST', '/tokens', { kind: 'api', scope }));
  const put = async (caller: Caller, hasTrigger: boolean, more = {}) => {
    const { sha256 } = await caller.ok('POST', '/files', `exports.handler = () => ${hasTrigger}`, RAW);
    const source = {
      name: 'jobs',
      function_name: 'work',
      rabbitmq: { url: 'amqp://mq.test', queue: 'jobs' },
    };
    const functions = [{ name: 'work', sha256, file_name: 'main.js', ...more }];
    return caller.request('PUT', '/projects/queue', { functions, event_sources: hasTrigger ? [source] : [] });
  };
  assert.equal((await put(api, true)).status, 200);
  const ci = await withScope('deploy');
  for (const refused of [await put(ci, false), await ci.request('DELETE', '/projects/queue')]) {
    assert.equal(refused.status, 403);
    assert.match(refused.json.message, /delete the trigger jobs.*"operate"/);
  }
  await api.ok('GET', '/event-sources/jobs');
  assert.equal((await api.ok('GET', '/functions/work')).version, 1);
  assert.equal((await put(ci, true)).status, 200);
  assert.equal((await put(api, false)).status, 200);
  assert.partialDeepStrictEqual((await api.ok('GET', '/audit')).entries.slice(0, 2), [
    { action: 'PUT /projects/:name', subject: 'queue: release 2' },
    { action: 'PUT /projects/:name', subject: 'queue: delete the trigger jobs' },
  ]);
  const submitter = await withScope('submit');
  assert.equal((await put(submitter, false)).status, 200);
  assert.equal((await put(submitter, false, { alias: 'live' })).status, 403);
});
