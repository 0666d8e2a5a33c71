/** Indirect effects need their own scope, and are audited. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Authorize } from '../../../../../node/master/access/effects.ts';
import { fail, notFound, succeed } from '../../../../../protocols/schema/outcome.ts';
import { startRest } from './harness.ts';

const TRIGGERS = Array.from({ length: 100 }, (_, at) => `delete the trigger number-${at}`);

/** Stands for a deletion that checks its effects twice, and then responds with 404. */
async function deleteProject(_name: object, authorize: Authorize) {
  const first = await authorize(TRIGGERS.slice(1));
  const second = first.ok ? await authorize(TRIGGERS) : first;
  return second.ok ? notFound('done') : second;
}

test('a refusal names the first effects and the scope, and is not audited', async (t) => {
  await using rest = await startRest();
  t.mock.method(rest.backend, 'deleteProject', deleteProject);
  const token = rest.backend.addToken('d'.repeat(32), 'deploy');
  const { status, json } = await rest.call('DELETE', '/projects/shop', undefined, token);
  assert.equal(status, 403);
  assert.match(
    String(json.message),
    /would delete the trigger number-1,.*number-5 and make 94 more.*scope "operate"/,
  );
  assert.deepEqual(rest.backend.auditEvents, []);
});

test('every effect is audited once, however many there are, or the request fails', async (t) => {
  await using rest = await startRest();
  t.mock.method(rest.backend, 'deleteProject', deleteProject);
  const token = rest.backend.addToken('o'.repeat(32), 'operate');
  const remove = async () => (await rest.call('DELETE', '/projects/shop', undefined, token)).status;
  assert.equal(await remove(), 404);
  const { auditEvents } = rest.backend;
  const audited = auditEvents.flatMap(({ subject }) => subject.replace('shop: ', '').split(', '));
  assert.deepEqual(audited.toSorted(), TRIGGERS.toSorted());
  assert.ok(auditEvents.length < 10);
  rest.backend.recordAnswer = fail({ code: 'UNAVAILABLE', message: 'busy' });
  assert.equal(await remove(), 503);
});

test('deleting routes needs the scope operate only if they have a domain', async (t) => {
  await using rest = await startRest();
  const target = { type: 'routes', name: 'shop' } as const;
  const domain = { name: 'shop.example.com', tenant: 'default', target, updatedAtMs: 0 };
  t.mock.method(rest.backend, 'domains', () => ({
    domains: [{ domain, host: null, cookieDomains: [] }],
    grants: [],
  }));
  const { mock } = t.mock.method(rest.backend, 'changeRoutes');
  const reachesMaster = async (name: string, scope: 'deploy' | 'operate', tenant = 'default') => {
    mock.resetCalls();
    const headers = { ...rest.backend.addToken(scope.repeat(8), scope), 'fsched-tenant': tenant };
    await rest.call('DELETE', `/routes/${name}`, undefined, headers);
    return mock.callCount() === 1;
  };
  assert.equal(await reachesMaster('shop', 'deploy'), false);
  assert.equal(await reachesMaster('other', 'deploy'), true);
  assert.equal(await reachesMaster('shop', 'deploy', 'acme'), true);
  assert.equal(await reachesMaster('shop', 'operate'), true);
  assert.deepEqual(
    rest.backend.auditEvents.map(({ subject }) => subject),
    ['shop: detach the domain shop.example.com'],
  );
});

test('the audit trail names what is deleted with a function', async (t) => {
  await using rest = await startRest();
  const resources = {
    tenant: 'default',
    name: 'f',
    versions: [1],
    aliases: [],
    workers: 0,
    unfinishedRuns: 0,
    triggers: ['jobs'],
    domains: ['a.example.com'],
    schedules: ['tick'],
    namedBy: { routeSets: [], functions: [], projects: [] },
  };
  t.mock.method(rest.backend, 'functionResources', () => succeed(resources));
  assert.equal((await rest.call('DELETE', '/functions/f')).status, 200);
  assert.deepEqual(
    rest.backend.auditEvents.map(({ subject }) => subject),
    ['f', 'f: delete the trigger jobs, delete the domain a.example.com, delete the schedule tick'],
  );
});
