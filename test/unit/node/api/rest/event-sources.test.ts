import assert from 'node:assert/strict';
import { test } from 'node:test';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { aSource, SQS, settingsOf } from '../../calls/sources/fixtures.ts';
import { FakeBackend } from './fake-backend.ts';
import { nobodyTrusted, startRest } from './harness.ts';

const viewOf = (tenant: string, name: string) => ({
  source: aSource({ settings: settingsOf({ sqs: SQS }, { tenant, name }) }),
  status: null,
});

test("a tenant's token reads and changes only the event sources of its tenant", async () => {
  const backend = new FakeBackend();
  const own = viewOf('acme', 'jobs');
  const changes: unknown[] = [];
  const record = async (...change: unknown[]) => {
    changes.push(change);
    return succeed(own);
  };
  backend.bound = 'acme';
  backend.eventSources = () => [viewOf('other', 'jobs'), viewOf('other', 'mail'), own];
  backend.changeSources = (change) => change({ put: record, pause: record, remove: record });
  await using rest = await startRest({}, backend, { trusts: nobodyTrusted });
  const token = backend.addToken('a'.repeat(32), 'operate');
  const call = (method: string, path: string, body?: object) =>
    rest.call(method, `/event-sources${path}`, body, token);
  const shown = (await call('GET', '/jobs')).json;
  const name = { tenant: 'acme', name: 'jobs' };
  assert.partialDeepStrictEqual(shown, name);
  assert.deepEqual((await call('GET', '')).json, { event_sources: [shown] });
  assert.equal((await call('GET', '/mail')).status, 404);

  assert.equal((await call('PUT', '/jobs', { function_name: 'work' })).status, 400);
  await call('PUT', '/jobs', { function_name: 'work', sqs: SQS, paused: true, credentials: { A: 'a' } });
  await call('POST', '/jobs/pause', { paused: false });
  await call('DELETE', '/jobs');
  const wanted = { settings: own.source.settings, paused: true, credentials: { A: 'a' } };
  assert.deepEqual(changes, [[{ ...wanted, by: backend.auditEvents[0]?.who }], [name, false], [name]]);
});
