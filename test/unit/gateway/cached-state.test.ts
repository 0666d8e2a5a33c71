import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Directory } from '../../../node/gateway/child/directory.ts';
import { Grants } from '../../../node/gateway/child/grants.ts';
import type { Ask } from '../../../node/gateway/messages.ts';
import { RateLimits } from '../../../node/rest/rate-limits.ts';
import { FakeClock, settled } from '../../support/fake-clock.ts';

const TOKEN = { authorization: 'Bearer t', tenantHeader: undefined };

/** Creates `count` gateways that share one real rate limit of 500 calls per window. */
function gateways(count: number) {
  const clock = new FakeClock();
  const rates = new RateLimits({ rateLimit: 1 }, { clock, senderOf: () => null });
  const daemon = { isValid: true, queries: 0, onQuery: () => {} };
  const ask = (async (_type: string, query: { credits: number; tenantHeader?: string }) => {
    daemon.queries += 1;
    const { count: credits, leftMs } = rates.reserveCalls('id', query.credits);
    const isRefused = !daemon.isValid || (query.credits > 0 && credits === 0);
    daemon.onQuery();
    return isRefused
      ? null
      : { tenant: query.tenantHeader ?? 'own', validMs: 1000, credits, creditMs: leftMs };
  }) as Ask;
  const all = Array.from({ length: count }, () => new Grants({ ask, clock }));
  const admit = async (index = 0, credentials: Parameters<Grants['spend']>[0] = TOKEN) =>
    all[index]?.spend(credentials) ?? all[index]?.renew(credentials);
  return { clock, daemon, admit, first: all[0] as Grants };
}

test('several gateways together admit exactly the rate limit in each window, with few daemon queries', async () => {
  const { clock, daemon, admit } = gateways(4);
  for (let window = 0; window < 2; window++) {
    const tenants = await Promise.all(Array.from({ length: 800 }, (_, index) => admit(index % 4)));
    assert.equal(tenants.filter(Boolean).length, 500);
    clock.advance(5000);
  }
  assert.ok(daemon.queries < 250, `${daemon.queries} queries`);
});

test('a gateway cannot spend the credits of one rate limit window in the next window', async () => {
  const { clock, admit, first } = gateways(1);
  await admit();
  clock.advance(4900);
  await admit();
  clock.advance(100);
  assert.equal(first.spend(TOKEN), null);
});

test('a gateway refuses a revoked token once it is notified, or once its cached permission expires', async () => {
  for (const isPushed of [true, false]) {
    const { clock, daemon, admit, first } = gateways(1);
    for (let call = 0; call < 4; call++) assert.equal(await admit(), 'own');
    daemon.isValid = false;
    if (isPushed) first.invalidate();
    else clock.advance(1000);
    assert.equal(await admit(), null);
  }
});

test('a gateway discards a permission from the daemon if an invalidation arrives during the request', async () => {
  const { daemon, admit, first } = gateways(1);
  daemon.onQuery = () => {
    daemon.isValid = false;
    first.invalidate();
  };
  assert.equal(await admit(), null);
});

test("a gateway's cached permission for one tenant header does not cover another tenant header", async () => {
  const { admit } = gateways(1);
  for (let call = 0; call < 4; call++) await admit();
  assert.equal(await admit(0, { ...TOKEN, tenantHeader: 'acme' }), 'acme');
});

function directory() {
  const clock = new FakeClock();
  const daemon = { taskId: 'v1', draw: 0.9, isSilent: false };
  const ask = (async () =>
    daemon.isSilent
      ? new Promise(() => {})
      : { main: { taskId: daemon.taskId }, canary: { taskId: 'canary', weight: 0.1 }, validMs: 1000 }) as Ask;
  const names = new Directory({ ask, clock, random: { next: () => daemon.draw } });
  const draw = (tenant = 'a') => names.draw({ name: 'f', tenant })?.taskId;
  const burst = async () => {
    draw();
    await settled();
    return draw();
  };
  return { clock, daemon, names, draw, burst };
}

test('a gateway resolves a name separately for each tenant', async () => {
  const { draw, burst } = directory();
  assert.equal(await burst(), 'v1');
  assert.equal(draw('b'), undefined);
});

test('a gateway chooses between the main and canary versions of an alias for each call', async () => {
  const { daemon, draw, burst } = directory();
  await burst();
  daemon.draw = 0.01;
  assert.equal(draw(), 'canary');
});

test('after an invalidation, a gateway sends no call to the old version, even if a reply was in flight', async () => {
  const { daemon, names, draw, burst } = directory();
  await burst();
  names.invalidate();
  assert.equal(draw(), undefined);
  daemon.taskId = 'v2';
  names.invalidate();
  await settled();
  assert.equal(draw(), undefined);
  assert.equal(await burst(), 'v2');
});

test("a gateway's cached route expires if the daemon stops replying", async () => {
  const { clock, daemon, burst } = directory();
  await burst();
  daemon.isSilent = true;
  clock.advance(1000);
  assert.equal(await burst(), undefined);
});
