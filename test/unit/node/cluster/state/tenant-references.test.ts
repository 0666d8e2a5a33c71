/** Permissions end with the tenant that they name. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KEPT_AUDIT_ENTRIES } from '../../../../../node/cluster/state/audit-trail.ts';
import { MAX_LISTED, type References } from '../../../../../protocols/schema/callers.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import type { ApiToken } from '../../../../../protocols/schema/token.ts';
import { apiTokenOf } from '../../../../support/builders/entities.ts';
import { earliestState, restoredFrom, TASK } from './fixtures.ts';

const LEVEL = 9;
const NONE = { callers: [], calls: [] };
const OF_SHOP = { callers: ['shop/checkout', 'shop/*'], calls: ['shop/stock@live'] };

/** Each step happens one millisecond after the last. */
function setUp(level: number = LEVEL) {
  const { stateStore, apply } = earliestState();
  let nowMs = 0;
  const raise = (to: number) => apply({ type: 'feature-level', level: to, members: [] });
  const audit = (action: string, subject: string) =>
    apply({ type: 'audit', entry: { atMs: ++nowMs, who: 'a', tokenId: null, node: 'n', action, subject } });
  const create = (name: string) => {
    audit('PUT /tenants/:name', name);
    apply({ type: 'tenant-put', tenant: { name, weight: 1, limits: NO_LIMITS, createdAtMs: ++nowMs } });
  };
  const remove = (name: string) => {
    audit('DELETE /tenants/:name', name);
    return apply({ type: 'tenant-delete', name });
  };
  const deploy = (settings: Partial<References> = OF_SHOP): string => {
    const id = `v${++nowMs}`;
    const task = { ...TASK, id, name: 'pay', tenant: 'bank', settings, createdAtMs: nowMs };
    assert.ok(apply({ type: 'task-create', task }).ok);
    return id;
  };
  const issue = (calls: readonly string[], more: Partial<ApiToken> = {}) => {
    const token = apiTokenOf(`token ${++nowMs}`, { scope: 'invoke', calls, createdAtMs: nowMs, ...more });
    apply({ type: 'api-token-put', token, replaces: null });
    return () => {
      const stored = stateStore.tokens.api(token.id) ?? assert.fail();
      return stored.revokedAtMs === null ? stored.calls : 'revoked';
    };
  };
  const renew = (entries: Partial<References>) =>
    apply({ type: 'references-renew', references: { tenant: 'bank', name: 'pay', ...NONE, ...entries } });
  const ended = (store = stateStore): References => {
    const { callers, calls } = store.endedReferences.of('bank/pay');
    return { callers, calls };
  };
  raise(level);
  create('bank');
  return { stateStore, apply, raise, audit, create, remove, deploy, issue, renew, ended };
}

test('deleting a tenant ends the entries that name it, in every version, and no others', () => {
  const { create, remove, deploy, ended } = setUp();
  for (const name of ['shop', 'shop2', 'default']) create(name);
  deploy();
  deploy({ callers: ['shop2/checkout', 'default/f', 'shop.web/f'], calls: ['shop', 'default/f'] });
  remove('default');
  assert.deepEqual(ended(), NONE);
  remove('shop');
  assert.deepEqual(ended(), OF_SHOP);
});

test('a refused deletion, and a change of the tenant, end nothing', () => {
  const { create, remove, deploy, ended } = setUp();
  for (const name of ['shop', 'shop.web']) create(name);
  deploy();
  assert.equal(remove('shop').ok, false);
  create('shop');
  assert.deepEqual(ended(), NONE);
});

test('a token loses the functions of a deleted tenant, and is revoked if it has no others', () => {
  const { create, remove, issue } = setUp();
  for (const name of ['shop', 'shop.web']) create(name);
  const only = issue(['shop.web/f']);
  const ofParent = issue(['f', 'shop.web/f'], { tenant: 'shop' });
  const other = issue(['shop/f']);
  remove('shop.web');
  assert.equal(only(), 'revoked');
  assert.deepEqual(ofParent(), ['f']);
  assert.deepEqual(other(), ['shop/f']);
});

test("an entry waits for a name's first tenant, but not for a later one", () => {
  for (const wasUsed of [false, true]) {
    const { create, remove, deploy, issue, ended } = setUp();
    create(wasUsed ? 'shop' : 'other');
    remove(wasUsed ? 'shop' : 'other');
    deploy();
    const token = issue(['shop/f']);
    create('shop');
    assert.deepEqual(ended(), wasUsed ? OF_SHOP : NONE);
    assert.deepEqual(token(), wasUsed ? 'revoked' : ['shop/f']);
  }
});

test('a name counts as used once the audit trail may have lost its deletion', () => {
  const { audit, create, deploy, ended } = setUp();
  for (let count = 0; count < KEPT_AUDIT_ENTRIES; count++) audit('POST /tokens', 'api');
  deploy();
  create('shop');
  assert.deepEqual(ended(), OF_SHOP);
});

test('entries that name the default tenant outlast the catching up, even with a full audit trail', () => {
  const { raise, audit, deploy, issue, ended } = setUp(LEVEL - 1);
  deploy({ callers: ['default/f', 'shop/f'] });
  const token = issue(['default/f'], { tenant: 'bank' });
  for (let count = 0; count < KEPT_AUDIT_ENTRIES; count++) audit('POST /tokens', 'api');
  raise(LEVEL);
  assert.deepEqual(ended(), { callers: ['shop/f'], calls: [] });
  assert.deepEqual(token(), ['default/f']);
});

test('entries stay ended in new versions until they are renewed for a tenant that exists', () => {
  const { create, remove, deploy, renew, ended } = setUp();
  create('shop');
  deploy();
  remove('shop');
  renew(OF_SHOP);
  assert.deepEqual(ended(), OF_SHOP);
  create('shop');
  deploy();
  assert.deepEqual(ended(), OF_SHOP);
  renew({ callers: ['shop/checkout'] });
  assert.deepEqual(ended(), { ...OF_SHOP, callers: ['shop/*'] });
  renew({ calls: OF_SHOP.calls });
  assert.deepEqual(ended(), { callers: ['shop/*'], calls: [] });
});

test("the record ends with the function's last version", () => {
  const { apply, create, remove, deploy, ended } = setUp();
  create('shop');
  const first = deploy();
  const second = deploy({});
  remove('shop');
  apply({ type: 'task-delete', taskId: second, atMs: 1 });
  assert.deepEqual(ended(), OF_SHOP);
  apply({ type: 'task-delete', taskId: first, atMs: 1 });
  assert.deepEqual(ended(), NONE);
});

test('nothing ends below the feature level, and reaching it catches up with earlier deletions', () => {
  for (const [history, hasEnded] of [
    ['create name', false],
    ['name', false],
    ['name create', false],
    ['name create refuse', false],
    ['create remove create name', false],
    ['create name remove', true],
    ['create name remove create', true],
    ['create remove name create', true],
  ] as const) {
    const { raise, audit, create, remove, deploy, issue, renew, ended } = setUp(LEVEL - 1);
    let token: ReturnType<typeof issue> = assert.fail;
    for (const step of history.split(' ')) {
      if (step === 'create') create('shop');
      if (step === 'remove') remove('shop');
      if (step === 'refuse') audit('DELETE /tenants/:name', 'shop');
      if (step !== 'name') continue;
      deploy();
      token = issue(['shop/f']);
    }
    assert.deepEqual(ended(), NONE, history);
    assert.deepEqual(token(), ['shop/f'], history);
    assert.equal(renew(OF_SHOP).ok, false);
    raise(LEVEL);
    assert.deepEqual(ended(), hasEnded ? OF_SHOP : NONE, history);
    assert.deepEqual(token(), hasEnded ? 'revoked' : ['shop/f'], history);
  }
});

test('a snapshot holds more ended entries than one list', () => {
  const { stateStore, create, remove, deploy, ended } = setUp();
  create('shop');
  for (const prefix of ['a', 'b'])
    deploy({ ...OF_SHOP, callers: Array.from({ length: MAX_LISTED }, (_, at) => `shop/${prefix}${at}`) });
  remove('shop');
  const restored = restoredFrom(stateStore.snapshot());
  assert.equal(ended(restored).callers.length, 2 * MAX_LISTED);
  assert.deepEqual(ended(restored), ended());
});
