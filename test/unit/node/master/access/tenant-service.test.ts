import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TenantService, type TenantSettings } from '../../../../../node/master/access/tenant-service.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { aRestoration } from '../../../../support/builders/backups.ts';
import { memberOf, peerId } from '../../../../support/builders/entities.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const NODE = peerId('n');

function setUp() {
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'member-put', member: memberOf(NODE) });
  const service = new TenantService({
    statusCache: { get: () => undefined },
    stateStore,
    scheduler: { usageOf: () => ({ running: 1, ways: 2, queued: 3, wayMsToday: 4 }) },
    propose: (command) => settled().then(() => succeed(apply(command))),
    clock: new FakeClock(),
  });
  return { stateStore, apply, service };
}
const SETTINGS = { weight: 2, limits: NO_LIMITS };

test('tenants are listed with their usage, including the implicit default tenant', async () => {
  const { service, apply } = setUp();
  assert.ok((await service.put('acme', SETTINGS)).ok);
  assert.ok((await service.put('acme.web', SETTINGS)).ok);
  apply({ type: 'task-create', task: { ...TASK, id: 't', tenant: 'acme.web', size: 70 } });
  assert.deepEqual(
    service.list().map(({ tenant, storedBytes, queued }) => [tenant.name, storedBytes, queued]),
    [
      ['default', TASK.size, 3],
      ['acme', 70, 3],
      ['acme.web', 70, 3],
    ],
  );
});

test('a sub-tenant needs an existing parent', async () => {
  const orphan = await setUp().service.put('acme.web', SETTINGS);
  assert.ok(!orphan.ok && orphan.error.code === 'CONFLICT');
  assert.match(orphan.error.message, /\bacme .*acme\.web/);
});

test("an update keeps a tenant's creation time, and a tenant in use cannot be deleted", async () => {
  const { service, stateStore, apply } = setUp();
  await service.put('acme', SETTINGS);
  const made = stateStore.tenants.get('acme')?.createdAtMs;
  await service.put('acme', { ...SETTINGS, weight: 9 });
  assert.deepEqual(
    [stateStore.tenants.get('acme')?.createdAtMs, stateStore.tenants.get('acme')?.weight],
    [made, 9],
  );
  apply({ type: 'task-create', task: { ...TASK, id: 't', tenant: 'acme' } });
  const refused = await service.delete('acme');
  assert.ok(!refused.ok && refused.error.code === 'CONFLICT');
  apply({ type: 'task-delete', taskId: 't' });
  assert.ok((await service.delete('acme')).ok);
  const unknown = await service.delete('acme');
  assert.ok(!unknown.ok && unknown.error.code === 'NOT_FOUND');
});

test('the default tenant has usage without being configured, and its total includes uncharged use', () => {
  const { service, apply } = setUp();
  const used = (wayMs: number, atMs: number) =>
    apply({ type: 'call-usage', usage: [{ tenant: 'default', calls: 2, callMs: 5, wayMs }], atMs });
  used(100, new FakeClock().nowMs() - 86_400_000);
  used(3, new FakeClock().nowMs());
  assert.deepEqual(
    service.list().map(({ calls, callMs, wayMs, wayMsToday }) => [calls, callMs, wayMs, wayMsToday]),
    [[4, 10, 104, 4]],
  );
});

test('network rules are refused if one is invalid', async () => {
  const { service, stateStore } = setUp();
  const refusalOf = async (network: string[] | null) => {
    const answer = await service.put('acme', { ...SETTINGS, network });
    return answer.ok ? null : answer.error.code;
  };
  assert.equal(await refusalOf(null), null);
  assert.equal(await refusalOf(['public', 'db.internal']), 'BAD_REQUEST');
  assert.equal(await refusalOf(['*.example.org:443']), null);
  assert.equal(stateStore.tenants.networkRulesOf('acme').length, 1);
});

test('an update keeps the network rules unless it names them, and only null removes them', async () => {
  const { service, stateStore } = setUp();
  const rulesAfter = async (change: Pick<TenantSettings, 'network'>) => {
    await service.put('acme', { ...SETTINGS, ...change });
    return stateStore.tenants.get('acme')?.network;
  };
  assert.deepEqual(await rulesAfter({ network: ['public', 'db:80', 'public'] }), ['public', 'db:80']);
  assert.deepEqual(await rulesAfter({}), ['public', 'db:80']);
  assert.deepEqual(await rulesAfter({ network: [] }), []);
  assert.deepEqual(await rulesAfter({}), []);
  assert.equal(await rulesAfter({ network: null }), undefined);
});

test("a tenant's CPU time adds up, and includes that of its sub-tenants", async () => {
  const { service, apply } = setUp();
  for (const name of ['acme', 'acme.web']) await service.put(name, SETTINGS);
  for (const tenant of ['acme', 'acme.web'])
    apply({ type: 'call-usage', usage: [{ tenant, calls: 0, callMs: 0, cpuMs: 5 }], atMs: 1 });
  const used = Object.fromEntries(service.list().map(({ tenant, cpuMs }) => [tenant.name, cpuMs]));
  assert.deepEqual(used, { default: 0, acme: 10, 'acme.web': 5 });
});

test('a concurrent change of the weight does not remove new network rules', async () => {
  const { service, stateStore } = setUp();
  await service.put('acme', SETTINGS);
  await Promise.all(
    [{ network: ['public'] }, { weight: 7 }].map((each) => service.put('acme', { ...SETTINGS, ...each })),
  );
  assert.partialDeepStrictEqual(stateStore.tenants.get('acme'), { network: ['public'], weight: 7 });
});

test("a rehearsal's new tenant has no network access until it is given some", async () => {
  const { service, apply, stateStore } = setUp();
  const rulesAfter = async (name: string, settings: TenantSettings = SETTINGS) => {
    assert.ok((await service.put(name, settings)).ok);
    return stateStore.tenants.get(name)?.network;
  };
  assert.equal(await rulesAfter('usual'), undefined);
  apply({ type: 'restoration-put', restoration: aRestoration({ role: 'rehearsal' }) });
  assert.deepEqual(await rulesAfter('acme'), []);
  assert.equal(await rulesAfter('acme.web'), undefined, 'its parent binds it');
  assert.equal(await rulesAfter('acme', { ...SETTINGS, network: null }), undefined);
  assert.equal(await rulesAfter('acme'), undefined);
});
