/**
 * Tests the operations that need an existing tenant, the limits on tenants, and cleanup after an interrupted deletion.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemRandom } from '../../../../../node/base/os/adapters.ts';
import { RegistryLoginService } from '../../../../../node/master/access/registry-login-service.ts';
import { TenantService } from '../../../../../node/master/access/tenant-service.ts';
import { TokenService } from '../../../../../node/master/access/token-service.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { MAX_LOGINS_PER_TENANT } from '../../../../../protocols/schema/registry-login.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { apiTokenOf, scheduleOf, webhookOf } from '../../../../support/builders/entities.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { stateAtLevel, TASK } from '../../cluster/state/fixtures.ts';

const PLAIN = { weight: 1, limits: NO_LIMITS };
const codeOf = (answer: Answer<unknown>) => (answer.ok ? 'OK' : answer.error.code);

function setUp(level = 4) {
  const { stateStore, apply } = stateAtLevel(level);
  /** The types of the commands that are not committed. */
  const lost = new Set<Command['type']>();
  const common = {
    stateStore,
    clock: new FakeClock(),
    random: systemRandom,
    statusCache: new Map(),
    propose: async (command: Command) =>
      lost.has(command.type) ? fail({ code: 'NOT_LEADER', leader: null } as const) : succeed(apply(command)),
  };
  const scheduler = { usageOf: () => ({ running: 0, ways: 0, queued: 0, wayMsToday: 0 }) };
  return { stateStore, apply, lost, common, tenants: new TenantService({ ...common, scheduler }) };
}

test('tokens and registry credentials need an existing tenant, and registries per tenant are limited', async () => {
  const { common, tenants } = setUp();
  await tenants.put('red', PLAIN);
  const tokens = new TokenService(common);
  const token = (tenant: string) =>
    tokens.create({ kind: 'api', name: 'ci', scope: 'read', ttlMs: null, tenant }, 'me');
  assert.equal(codeOf(await token('blue')), 'NOT_FOUND');
  assert.partialDeepStrictEqual(await token('red'), { value: { token: { tenant: 'red' } } });
  const logins = new RegistryLoginService({ ...common, secretService: { seal: async () => succeed([]) } });
  const login = async (tenant: string, at: number) =>
    codeOf(await logins.put({ tenant, registry: `r${at}.test` }, { username: 'u', password: 'p' }));
  for (let at = 0; at < MAX_LOGINS_PER_TENANT; at++) assert.equal(await login('red', at), 'OK');
  assert.deepEqual(
    [await login('red', -1), await login('red', 0), await login('default', -1), await login('blue', 0)],
    ['CONFLICT', 'OK', 'OK', 'NOT_FOUND'],
  );
});

test('a refused deletion names what is in the way', async () => {
  const { tenants } = setUp();
  for (const name of ['red', 'reddish', 'red.a']) await tenants.put(name, PLAIN);
  assert.partialDeepStrictEqual(await tenants.delete('red'), {
    error: { message: 'red has sub-tenants such as red.a: delete these first' },
  });
});

test('the number of tenants is limited', async () => {
  const { tenants, lost, common } = setUp();
  for (let at = 0; at < 999; at++)
    await common.propose({ type: 'tenant-put', tenant: { name: `t${at}`, ...PLAIN, createdAtMs: 7 } });
  const atOnce = await Promise.all(['default', 'red'].map((name) => tenants.put(name, PLAIN)));
  assert.deepEqual(atOnce.map(codeOf), ['OK', 'CONFLICT']);
  const value = { tenant: { createdAtMs: 7 }, endedRuns: 0, calls: 0, callMs: 0, wayMs: 0 };
  assert.partialDeepStrictEqual(await tenants.put('t0', PLAIN), { value });
  assert.equal(tenants.list().length, 1000);
  lost.add('tenant-put').add('tenant-delete');
  assert.deepEqual([await tenants.put('t0', PLAIN), await tenants.delete('t0')].map(codeOf), [
    'NO_MASTER',
    'NO_MASTER',
  ]);
});

async function withBelongings(tenant: string) {
  const world = setUp();
  const { apply, stateStore, tenants } = world;
  await tenants.put(tenant, PLAIN);
  apply({ type: 'api-token-put', token: apiTokenOf('t', { tenant }), replaces: null });
  apply({ type: 'schedule-put', schedule: scheduleOf('s', { tenant }) });
  apply({ type: 'webhook-put', webhook: webhookOf('w', { tenant }) });
  const left = () =>
    stateStore.tokens.apiTokens().filter(({ revokedAtMs }) => revokedAtMs === null).length +
    stateStore.schedules.all().length +
    stateStore.webhooks.all().length;
  return { ...world, left };
}

test('leftovers of an interrupted tenant deletion are removed on retry, or before the name is reused', async () => {
  for (const next of ['delete', 'put']) {
    const { tenants, lost, left, stateStore } = await withBelongings('red');
    const proceed = async () =>
      codeOf(await (next === 'put' ? tenants.put('red', PLAIN) : tenants.delete('red')));
    await tenants.put('red', { ...PLAIN, weight: 2 });
    lost.add('token-revoke').add('schedule-delete').add('webhook-delete');
    assert.equal(codeOf(await tenants.delete('red')), 'NO_MASTER');
    assert.deepEqual([await proceed(), left(), stateStore.tenants.get('red')], ['NO_MASTER', 3, undefined]);
    lost.clear();
    assert.deepEqual([await proceed(), left()], [next === 'put' ? 'OK' : 'NOT_FOUND', 0]);
  }
});

test('a tenant keeps its tokens, schedules and webhooks when one with a similar name comes and goes', async () => {
  const { tenants, left } = await withBelongings('reddish');
  await tenants.put('red', PLAIN);
  assert.equal(codeOf(await tenants.delete('red')), 'OK');
  assert.equal(left(), 3);
});

test('the default tenant keeps its tokens, schedules and webhooks when its settings are deleted or set', async () => {
  const { tenants, left, apply } = await withBelongings('default');
  apply({ type: 'task-delete', taskId: TASK.id });
  const answers = [
    await tenants.delete('default'),
    await tenants.delete('default'),
    await tenants.put('default', PLAIN),
  ];
  assert.deepEqual([answers.map(codeOf), left()], [['OK', 'NOT_FOUND', 'OK'], 3]);
});
