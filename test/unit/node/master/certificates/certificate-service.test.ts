import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  ASK_MS,
  MAX_ATTEMPTS,
  MAX_CERTIFICATES_PER_TENANT,
  TENANT_ORDERS,
} from '../../../../../node/master/certificates/certificate-service.ts';
import { MAX_RETRY_AFTER_MS } from '../../../../../node/master/certificates/issuer.ts';
import { KEPT_MS, RETRY, TOLERATED_FAILURES } from '../../../../../node/master/certificates/schedule.ts';
import { MAX_FAILURE_LENGTH } from '../../../../../protocols/schema/certificate.ts';
import {
  aCertificate,
  certificateRig,
  DAY_MS,
  DIRECTORY,
  refusal,
  served,
  VOTER,
  WORKER,
} from '../../../../support/builders/certificates.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { settled } from '../../../../support/fake-clock.ts';

const A = [served('a.test')];
const DOMAIN = [served('a.test', 'default', 'domain')];
const ORDERED = ['order a.test', 'complete a.test'];
const never = () => new Promise<void>(() => {});
const many = (count: number, tenant: string) =>
  Array.from({ length: count }, (_, index) => served(`${index}.${tenant}.test`, tenant));
const ordersIn = (asked: string[]) => asked.filter((each) => each.startsWith('order '));

test('a certificate is ordered once, and again after two thirds of its lifetime, with a new key', async () => {
  const { want, record, service } = certificateRig();
  assert.deepEqual(await want([...A, ...A]), ['register', ...ORDERED]);
  const first = record('a.test');
  assert.partialDeepStrictEqual(first, { orderUrl: null, failure: null, secrets: [{ name: 'key' }] });
  assert.equal(first?.secrets.length, 1);
  assert.partialDeepStrictEqual(service.views(), [{ state: 'valid', error: null, retryAtMs: null }]);
  assert.deepEqual(await want(A, 60 * DAY_MS - 1), []);
  assert.deepEqual(await want(A, 1), ORDERED);
  assert.equal(record('a.test')?.issued?.chain, 'order 5 with key 4');
});

test('nothing is ordered for a worker-only member', async () => {
  assert.deepEqual(await certificateRig().want(A, 0, WORKER), []);
});

test('the next master continues the order of the last one, whose late failure counts for nothing', async () => {
  const { want, service, world, newMaster, record } = certificateRig();
  const lost = Promise.withResolvers<void>();
  world.onComplete = () => lost.promise;
  await want(A);
  assert.deepEqual(await want(A, ASK_MS), []);
  assert.equal(service.views()[0]?.state, 'pending');
  service.stop();
  lost.reject(refusal('ORDER_LOST'));
  await settled();
  world.onComplete = async () => {};
  assert.deepEqual(await newMaster().want(A), ['complete a.test']);
  assert.equal(record('a.test')?.issued?.chain, 'order 3 with key 2');
});

test('failures pause for twice as long each time, also across a failover', async () => {
  const { want, world, newMaster, service, clock } = certificateRig();
  world.onComplete = () => Promise.reject(refusal('ORDER_LOST'));
  await want(A);
  assert.partialDeepStrictEqual(service.views(), [
    { state: 'failed', error: 'no', retryAtMs: clock.nowMs() + RETRY.firstMs },
  ]);
  for (const factor of [1, 2, 4]) {
    const next = newMaster();
    assert.deepEqual(await next.want(A, factor * RETRY.firstMs - 1), []);
    assert.deepEqual(await next.want(A, 1), ORDERED);
  }
});

test('a passing failure keeps the order, and a lost account is replaced', async () => {
  const { want, world } = certificateRig();
  world.onComplete = () => Promise.reject(refusal('FAILED'));
  await want(A);
  world.onComplete = () => Promise.reject(refusal('ACCOUNT_LOST'));
  assert.deepEqual(await want(A, DAY_MS), ['complete a.test']);
  world.onComplete = async () => {};
  assert.deepEqual(await want(A, DAY_MS), ['register', ...ORDERED]);
});

test("adding a domain again ends our pause, but not the authority's", async () => {
  const { want, world, addDomain, clock, service } = certificateRig();
  addDomain('a.test');
  world.onOrder = () => Promise.reject(refusal('FAILED'));
  await want(DOMAIN);
  assert.deepEqual(await want(DOMAIN, 1), []);
  addDomain('a.test');
  assert.partialDeepStrictEqual(service.views(), [{ state: 'pending', error: null }]);
  world.onOrder = () => Promise.reject(refusal('FAILED', DAY_MS));
  assert.deepEqual(await want(DOMAIN), ['order a.test']);
  clock.advance(1);
  addDomain('a.test');
  assert.equal(service.views()[0]?.state, 'failed');
  assert.deepEqual(await want(DOMAIN, DAY_MS - 2), []);
  world.onOrder = () => Promise.reject(refusal('FAILED', 1e20));
  assert.deepEqual(await want(DOMAIN, 1), ['order a.test']);
  assert.equal(service.views()[0]?.retryAtMs, clock.nowMs() + MAX_RETRY_AFTER_MS);
});

test('an attempt that cannot be committed is not repeated at once, and says why', async () => {
  const { want, world, service } = certificateRig();
  world.canCommit = false;
  assert.deepEqual(await want(A), ['register']);
  assert.deepEqual(await want(A, RETRY.firstMs - 1), []);
  assert.match(service.views()[0]?.error ?? '', /could not be committed/);
  world.canCommit = true;
  assert.deepEqual(await want(A, 1), ['register', ...ORDERED]);
  assert.equal(service.views()[0]?.error, null);
});

test('a clock that is far ahead does not renew in a loop', async () => {
  const { want, world, clock } = certificateRig();
  clock.advance(100 * DAY_MS);
  world.skewMs = 70 * DAY_MS;
  assert.deepEqual(await want(A), ['register', ...ORDERED]);
  assert.deepEqual(await want(A, DAY_MS), []);
});

test('a certificate whose key is lost is replaced, but a new master first waits for the key', async () => {
  const { want, world, newMaster } = certificateRig();
  await want(A);
  world.hasKey = false;
  world.onComplete = async () => {
    world.hasKey = true;
  };
  const next = newMaster();
  assert.deepEqual(await next.want(A), []);
  assert.deepEqual(await next.want(A, 6 * ASK_MS), ['register', ...ORDERED]);
});

test("a tenant's orders are limited, with its sub-tenants', but not its renewals or other tenants' orders", async () => {
  const { want, service } = certificateRig();
  const names = many(TENANT_ORDERS.burst, 'acme');
  assert.equal(ordersIn(await want(names)).length, TENANT_ORDERS.burst);
  const more = [served('web.test', 'acme.web'), served('other.test', 'other')];
  assert.deepEqual(ordersIn(await want(more)), ['order other.test']);
  assert.match(
    service.views().find(({ name }) => name === 'web.test')?.error ?? '',
    /has used its 50 orders/,
  );
  assert.deepEqual(ordersIn(await want(more, 3_600_000 / TENANT_ORDERS.perHour + 1)), ['order web.test']);
  assert.equal(ordersIn(await want([...names, ...more], 61 * DAY_MS)).length, names.length + more.length);
});

/** `acme` gets 50 certificates for function URLs, and a day later the authority answers its next order with a pause. */
async function afterBurst(tenants: readonly string[], pauseMs: number) {
  const rig = certificateRig();
  for (const tenant of tenants) rig.apply(putTenant(tenant));
  await rig.want(many(50, 'acme'));
  rig.world.onOrder = () => Promise.reject(refusal('FAILED', pauseMs));
  await rig.want([served('refused.test', tenants[0] ?? 'default')], DAY_MS);
  rig.world.onOrder = async () => {};
  return rig;
}
const REFILL_MS = 202 * 60_000;

test("once the authority limits function URLs, the tenant that has used the week's certificates leaves the next to others", async () => {
  const { want, newMaster } = await afterBurst(['acme', 'other'], REFILL_MS);
  const held = [served('refused.test', 'acme'), served('web.test', 'acme.web')];
  const free = [served('shop.test', 'acme', 'domain'), served('other.test', 'other')];
  assert.deepEqual(ordersIn(await want([...held, ...free], REFILL_MS)), [
    'order shop.test',
    'order other.test',
  ]);
  const next = newMaster();
  assert.deepEqual(await next.want(held, 5 * DAY_MS), []);
  assert.partialDeepStrictEqual(next.service.problems(), [{ subject: { name: 'refused.test' } }]);
  assert.equal(ordersIn(await next.want(held, DAY_MS)).length, held.length);
});

test("a tenant's part of the week's certificates follows its weight", async () => {
  const { want, apply } = await afterBurst(['acme', 'other'], REFILL_MS);
  apply(putTenant('other', 4));
  const { length } = ordersIn(await want(many(45, 'other'), REFILL_MS));
  // Four fifths of 50. An order in progress does not count yet.
  assert.ok(length >= 40 && length < 40 + MAX_ATTEMPTS.ofTenant, `${length} orders`);
});

test('function URLs are not limited without tenants, or by an authority that only pauses briefly', async () => {
  const more = [served('more.test', 'acme')];
  const alone = await afterBurst([], REFILL_MS);
  assert.deepEqual(ordersIn(await alone.want(more, REFILL_MS)), ['order more.test']);
  const unlimited = await afterBurst(['acme', 'other'], 3_600_000);
  assert.deepEqual(ordersIn(await unlimited.want(more)), ['order more.test']);
});

test("renewals neither wait for the week's certificates nor count as new ones", async () => {
  const { want, apply, world } = certificateRig();
  apply(putTenant('acme'));
  const old = many(50, 'acme');
  await want(old);
  world.onOrder = () => Promise.reject(refusal('FAILED', REFILL_MS));
  await want([served('refused.test', 'other')], 61 * DAY_MS);
  world.onOrder = async () => {};
  assert.equal(ordersIn(await want(old)).length, old.length);
  assert.deepEqual(ordersIn(await want([served('new.test', 'acme')])), ['order new.test']);
});

test('a tenant and its sub-tenants cannot fill the state with certificates', async () => {
  const { want, apply } = certificateRig();
  for (const each of many(MAX_CERTIFICATES_PER_TENANT, 'acme'))
    apply({ type: 'certificate-put', certificate: aCertificate({ ...each, tenant: 'acme.web' }) });
  const names = [served('new.test', 'acme'), served('0.acme.test', 'acme'), served('other.test', 'other')];
  assert.deepEqual(ordersIn(await want(names)), ['order 0.acme.test', 'order other.test']);
});

test('orders that hang leave room for other tenants, and a renewal goes first', async () => {
  const { want, world } = certificateRig();
  await want([served('old.test', 'a')]);
  world.onComplete = never;
  const names = [...['a', 'b', 'c', 'd', 'e'].flatMap((tenant) => many(3, tenant)), served('old.test', 'a')];
  const orders = ordersIn(await want(names, 61 * DAY_MS));
  assert.equal(orders.length, MAX_ATTEMPTS.total);
  assert.deepEqual(orders.slice(0, 3), ['order old.test', 'order 0.a.test', 'order 0.b.test']);
});

test('a missing certificate is a problem while a node wants it, and a new master does not know yet', async () => {
  const { want, world, service, clock, newMaster } = certificateRig();
  world.onComplete = () => Promise.reject(refusal('ORDER_LOST'));
  await want(A, DAY_MS);
  const subject = { kind: 'certificate', tenant: 'default', name: 'a.test' };
  assert.deepEqual(service.problems(), [
    { code: 'certificate-failing', subject, details: 'it cannot be obtained: no' },
  ]);
  assert.partialDeepStrictEqual(newMaster().service.problems(), [{ subject, isTentative: true }]);
  clock.advance(6 * ASK_MS);
  assert.deepEqual(service.problems(), []);
  assert.deepEqual(service.views(), []);
});

test('a renewal is a problem once it keeps failing, or is late, and the old certificate stays', async () => {
  const { want, world, service, record } = certificateRig();
  await want(A);
  const { issued, secrets } = record('a.test') ?? assert.fail();
  world.onComplete = () => Promise.reject(refusal('ORDER_LOST'));
  await want([], 60 * DAY_MS);
  for (let count = 0; count < TOLERATED_FAILURES; count++) await want(A, DAY_MS);
  assert.deepEqual(service.problems(), []);
  await want(A, DAY_MS);
  assert.match(service.problems()[0]?.details ?? '', /^it expires at .* not been renewed: no$/);
  assert.deepEqual(record('a.test')?.issued, issued);
  assert.deepEqual(record('a.test')?.secrets, secrets);
  await want(A, 26 * DAY_MS);
  await want(A, DAY_MS);
  assert.equal(service.views()[0]?.state, 'expired');

  const late = certificateRig();
  await late.want(A);
  late.world.onComplete = never;
  await late.want(A, 75 * DAY_MS - 1);
  assert.deepEqual(late.service.problems(), []);
  await late.want(A, 1);
  assert.equal(late.service.problems().length, 1);
});

test("a removed domain's certificate is hidden, used again, and deleted after it has expired", async () => {
  const { want, service, addDomain, apply, record, clock } = certificateRig();
  addDomain('a.test');
  await want(DOMAIN);
  apply({ type: 'domain-delete', tenant: 'default', name: 'a.test' });
  assert.deepEqual(service.views(), []);
  addDomain('a.test');
  assert.deepEqual(await want(DOMAIN), []);
  apply({
    type: 'certificate-put',
    certificate: aCertificate({ name: 'b.test', updatedAtMs: clock.nowMs() }),
  });
  const kept = async (afterMs: number) => {
    await clock.block(afterMs);
    return ['a.test', 'b.test'].filter(record);
  };
  assert.deepEqual(await kept(KEPT_MS - DAY_MS), ['a.test', 'b.test']);
  assert.deepEqual(await kept(DAY_MS), ['a.test']);
  assert.deepEqual(await kept(83 * DAY_MS), []);
});

test('the state takes only the next revision, and new secrets only under a current key', async () => {
  const { want, apply, record } = certificateRig();
  await want(A);
  const old = record('a.test') ?? assert.fail();
  const put = (changes: object) => apply({ type: 'certificate-put', certificate: { ...old, ...changes } }).ok;
  assert.equal(put({}), false);
  assert.equal(
    apply({ type: 'certificate-delete', directory: DIRECTORY, name: 'a.test', revision: 1 }).ok,
    false,
  );
  apply({ type: 'member-remove', id: WORKER, atMs: 1 });
  const secrets = old.secrets.map((each) => ({ ...each, sealed: { ...each.sealed, box: 'new' } }));
  assert.equal(put({ revision: old.revision + 1, secrets }), false);
  assert.equal(put({ revision: old.revision + 1 }), true);
});

test('concurrent first orders share one account, which the state replaces only by its next revision', async () => {
  const { want, stateStore, apply } = certificateRig();
  const asked = await want(many(2, 'acme'));
  assert.equal(asked.filter((each) => each === 'register').length, 1);
  const account = stateStore.acmeAccounts.get({ directory: DIRECTORY }) ?? assert.fail();
  assert.equal(apply({ type: 'acme-account-put', account: { ...account, url: 'late' } }).ok, false);
});

test('a stopped master starts no further attempt', async () => {
  const { want, service } = certificateRig();
  service.stop();
  assert.deepEqual(await want(A), []);
});

test("an authority's reason is stored as one bounded line, until an attempt succeeds", async () => {
  const { want, world, record } = certificateRig();
  const message = `a\n\u001b[2J${'b'.repeat(MAX_FAILURE_LENGTH)}`;
  world.onOrder = () => Promise.reject(Object.assign(refusal('FAILED'), { message }));
  await want(A);
  const stored = record('a.test')?.failure?.message ?? assert.fail();
  assert.equal(stored.length, MAX_FAILURE_LENGTH);
  assert.doesNotMatch(stored, /\p{Cc}/u);
  world.onOrder = async () => {};
  await want(A, DAY_MS);
  assert.equal(record('a.test')?.failure, null);
});

test("a renewal that has failed counts against its tenant's orders", async () => {
  const { want, world } = certificateRig();
  await want(A);
  world.onOrder = () => Promise.reject(refusal('FAILED'));
  assert.deepEqual(await want(A, 60 * DAY_MS), ['order a.test']);
  await want(many(TENANT_ORDERS.burst, 'default'));
  assert.deepEqual(await want(A, RETRY.firstMs), []);
});

test('a name that keeps failing is ordered after a new one', async () => {
  const { want, apply } = certificateRig();
  const failure = { message: 'no', count: 3, atMs: 0, notBeforeMs: 0 };
  apply({ type: 'certificate-put', certificate: aCertificate({ failure }) });
  assert.deepEqual(ordersIn(await want([...A, served('b.test')])), ['order b.test', 'order a.test']);
});

test("a domain's certificate belongs to the tenant that has the domain now", async () => {
  const { want, service, addDomain } = certificateRig();
  await want([served('a.test', 'former', 'domain')]);
  addDomain('a.test');
  assert.partialDeepStrictEqual(service.views(), [{ name: 'a.test', tenant: 'default' }]);
});

test('an old record is kept while a node wants its name', async () => {
  const { want, apply, record, clock } = certificateRig();
  const failure = { message: 'no', count: 1, atMs: 0, notBeforeMs: clock.nowMs() + 2 * DAY_MS };
  apply({ type: 'certificate-put', certificate: aCertificate({ failure }) });
  await want(A, 3_600_000 - 1);
  await clock.block(1);
  assert.deepEqual(record('a.test')?.failure, failure);
});

test('times that a fast clock has left neither hold a renewal back nor shorten a pause', async () => {
  const { want, apply, record, clock, world, addDomain, stateStore } = certificateRig();
  addDomain('a.test');
  await want(DOMAIN);
  const old = record('a.test') ?? assert.fail();
  const atMs = clock.nowMs() + 365 * DAY_MS;
  const failure = { message: 'no', count: 1, atMs, notBeforeMs: atMs };
  apply({
    type: 'certificate-put',
    certificate: { ...old, failure, updatedAtMs: atMs, revision: old.revision + 1 },
  });
  apply({
    type: 'domain-put',
    domain: { ...(stateStore.domains.named('a.test') ?? assert.fail()), updatedAtMs: atMs },
  });
  world.onOrder = () => Promise.reject(refusal('FAILED'));
  assert.deepEqual(await want(DOMAIN, 60 * DAY_MS), ['order a.test']);
  assert.deepEqual(await want(DOMAIN, 1), []);
});

test("a deleted tenant's certificates go with it", async () => {
  const { want, apply, service } = certificateRig();
  apply(putTenant('acme'));
  await want([served('a.acme.test', 'acme'), ...A]);
  await want([]);
  apply({ type: 'tenant-delete', name: 'acme' });
  assert.deepEqual(
    service.views().map(({ name }) => name),
    ['a.test'],
  );
});

test("a node's restart ends the pause of a name that is no domain, once", async () => {
  const { want, world, clock } = certificateRig();
  world.onOrder = () => Promise.reject(refusal('FAILED'));
  await want(A);
  world.startedAtMs = clock.nowMs() + 1;
  assert.deepEqual(await want(A, 2), ['order a.test']);
  assert.deepEqual(await want(A, 2), []);
});

test('a certificate is not called valid while the master lacks its key', async () => {
  const { want, world, service } = certificateRig();
  await want(A);
  world.hasKey = false;
  assert.equal(service.views()[0]?.state, 'pending');
});

test('the accounts at two authorities have one key', async () => {
  const { want, service, stateStore } = certificateRig();
  await want(A);
  service.want(VOTER, { type: 'certificates-wanted', directory: 'https://other.test/', names: A, upMs: 0 });
  await settled();
  assert.deepEqual(
    stateStore.acmeAccounts.all().map(({ url }) => url),
    ['account of key 1', 'account of key 1'],
  );
});
