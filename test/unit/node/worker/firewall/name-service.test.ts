import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { KEEP_MS, REFRESH_MS } from '../../../../../node/base/net/host-names.ts';
import { EVICTION_MS } from '../../../../../node/worker/firewall/name-service.ts';
import { PER_PERIOD, PERIOD_MS } from '../../../../../node/worker/firewall/name-shares.ts';
import {
  AFTER_EVICTION,
  LONGEST_TTL_MS,
  MAX_ADDRESSES,
} from '../../../../../node/worker/firewall/resolved-names.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { callsDuring } from '../../../../support/work-counter.ts';
import { isPending, setUp } from './fixture.ts';

/** The tenant a has the uid 1 and these rules. The tenant b has the uid 2 and the same rules. */
async function serving(...rulesOfA: string[]) {
  const world = setUp({ rulesOfA });
  const { machine, rules, start } = world;
  rules.set('b', rulesOfA);
  await start('a', 1);
  await start('b', 2);
  const server = machine.nameServers[0] ?? assert.fail();
  const resolve = (name: string, addresses: string[], ttlMs = 0) =>
    server.onResolution({ name, addresses, ttlMs });
  const connect = (uid: number, hosts: string[]) => {
    const connections = hosts.map((host) => ({
      uid,
      local: { host: '::', port: 1 },
      peer: { host, port: 80 },
    }));
    machine.listConnections = async () => connections;
  };
  return { ...world, server, resolve, connect };
}

const many = (count: number, second = 1) =>
  Array.from({ length: count }, (_, at) => `10.${second}.${at >> 8}.${at & 255}`);

test('an answer waits until the table has its addresses, also if an earlier answer brought them', async () => {
  const { machine, resolve } = await serving('db.test:80');
  const resume = machine.hold('apply');
  const answers = [resolve('db.test', ['10.0.0.5']), resolve('db.test', ['10.0.0.5'])];
  assert.ok(await isPending(Promise.race(answers)));
  assert.equal(
    await resolve('other.test', ['10.0.0.6']),
    true,
    'an answer that no rule covers does not wait',
  );
  resume();
  assert.deepEqual(await Promise.all(answers), [true, true]);
  assert.deepEqual(machine.sets, { 'a db.test': '10.0.0.5', 'b db.test': '' });
});

test('a rule covers its name, that name in a search domain, or what is below its wildcard', async () => {
  for (const [rule, asked, isCovered] of [
    ['db', 'db.corp.test', true],
    ['db', 'db.other.test', false],
    ['DB.test.', 'db.test', true],
    ['db.test', 'x.db.test', false],
    ['*.db.test', 'x.db.test', true],
    ['*.db.test', 'x.y.db.test', true],
    ['*.db.test', 'db.test', false],
    ['*.db.test', 'xdb.test', false],
    ['*.db.test', 'x.db.test.evil', false],
    ['*.db.test', 'x.db.test.corp.test', false],
  ] as const) {
    const { machine, resolve } = await serving(`${rule}:80`);
    await resolve(asked, ['10.0.0.5']);
    assert.equal(Object.values(machine.sets).includes('10.0.0.5'), isCovered, `${rule}, ${asked}`);
  }
});

test('a name may lead to loopback or a private address, but not to a metadata service', async () => {
  const { machine, resolve } = await serving('db:80');
  const closed = ['169.254.169.254', '::ffff:169.254.0.1', '64:ff9b::a9fe:a9fe', 'fe80::1', '0.0.0.0'];
  await resolve('db', ['::1', '::ffff:10.0.0.1', ...closed]);
  assert.equal(machine.sets['a db'], '10.0.0.1 ::1');
});

test('an address stays for its TTL and a margin, and then while its tenant has a connection to it', async () => {
  const { machine, resolve, connect, pass } = await serving('*.test:80');
  await resolve('x.test', ['10.0.0.1', '10.0.0.2']);
  await resolve('x.test', ['10.0.0.3'], REFRESH_MS);
  await resolve('x.test', ['10.0.0.3']);
  await resolve('x.test', ['10.0.0.4'], 10 * LONGEST_TTL_MS);
  connect(1, ['10.0.0.2']);
  await pass(KEEP_MS - 1);
  assert.equal(machine.sets['a *.test'], '10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4');
  await pass(1);
  assert.equal(machine.sets['a *.test'], '10.0.0.2 10.0.0.3 10.0.0.4');
  connect(2, ['10.0.0.2']);
  await pass(LONGEST_TTL_MS);
  assert.equal(machine.sets['a *.test'], '');
});

test('addresses stay if the connections cannot be listed, which happens only when one has expired', async () => {
  const { machine, resolve, pass } = await serving('*.test:80');
  const list = mock.method(machine, 'listConnections', async () => assert.fail('ss has failed'));
  await resolve('x.test', ['10.0.0.1']);
  await pass(KEEP_MS - 1);
  assert.equal(list.mock.callCount(), 0);
  await pass(1);
  assert.equal(machine.sets['a *.test'], '10.0.0.1');
});

test("the node's own answer for a plain name stays until a query makes it look again", async () => {
  const { machine, start, resolve, pass } = await serving('db:80');
  machine.lookup = async () => [{ address: '10.0.0.1' }];
  await pass(REFRESH_MS);
  await start('a', 3);
  await settled();
  machine.lookup = async () => [{ address: '10.0.0.2' }];
  await pass(2 * KEEP_MS);
  assert.equal(machine.sets['a db'], '10.0.0.1');
  await resolve('db', ['10.0.0.2']);
  await settled();
  await pass(2 * KEEP_MS);
  assert.equal(machine.sets['a db'], '10.0.0.2');
});

test('the addresses of a removed rule go at once, and its connections are closed', async () => {
  const { firewall, machine, rules, resolve } = await serving('*.one:80', '*.two:80');
  const close = mock.method(machine, 'closeConnections');
  await resolve('x.one', ['10.0.0.1']);
  await resolve('x.two', ['10.0.0.2']);
  assert.equal(close.mock.callCount(), 0);
  rules.set('a', ['*.two:80']);
  await firewall.review();
  const closes = (host: string) => close.mock.calls[0]?.arguments[0](1, { host, port: 80 });
  assert.equal(machine.sets['a *.one'], undefined);
  assert.equal(closes('10.0.0.1'), true);
  assert.equal(closes('10.0.0.2'), false);
});

test('a full set gives up the idle addresses that expire first, and then fails the query', async () => {
  const { machine, resolve, connect, pass } = await serving('*.test:80');
  const allowed = () => machine.sets['a *.test']?.split(' ') ?? [];
  await resolve('x.test', ['10.0.0.1'], 60_000);
  await resolve('x.test', many(MAX_ADDRESSES - 1));
  connect(1, ['10.1.0.0']);
  assert.equal(await resolve('x.test', ['10.0.0.2']), true);
  assert.equal(allowed().length, AFTER_EVICTION + 1);
  for (const kept of ['10.0.0.1', '10.0.0.2', '10.1.0.0']) assert.ok(allowed().includes(kept), kept);
  await resolve('x.test', many(MAX_ADDRESSES - allowed().length, 2));
  assert.equal(await resolve('x.test', ['10.0.0.3']), false, 'the last eviction is too recent');
  assert.equal(await resolve('x.test', ['10.0.0.2']), true, 'a known address');
  await pass(EVICTION_MS);
  connect(1, allowed());
  assert.equal(await resolve('x.test', ['10.0.0.3']), false, 'all have connections');
  assert.equal(allowed().length, MAX_ADDRESSES);
});

test('with rules that allow nothing, no query is forwarded, and the log says why', async () => {
  const { firewall, rules, server, refuse, logged } = await serving('db:80');
  assert.deepEqual(server.upstreams(), [{ host: '127.0.0.53', port: 53 }]);
  rules.set('a', []);
  await firewall.review();
  assert.deepEqual(server.upstreams(), []);
  refuse(1, 53, '127.53.0.53');
  refuse(2, 53, '127.0.0.53');
  assert.match(logged[0] ?? '', /^1 .*allow nothing/);
  assert.match(logged[1] ?? '', /^2 .*too many/);
});

test('the log advises a rule for the name that the process has resolved', async () => {
  const { resolve, refuse, logged } = await serving('db:80');
  await resolve('s3.test', ['10.0.0.9']);
  refuse(1, 443);
  assert.match(logged.join(), /to 10\.0\.0\.9:443; .*--network '?\+s3\.test:443/);
});

/** Starts a process of each further tenant. Returns a function that reports an answer to a tenant's name server. */
async function withTenants(
  { rules, start, machine }: Awaited<ReturnType<typeof serving>>,
  ...more: string[]
) {
  for (const [at, tenant] of more.entries()) {
    rules.set(tenant, rules.get('a') ?? []);
    await start(tenant, 3 + at);
  }
  return (tenant: string, addresses: string[]) => {
    const server = machine.nameServers[['a', 'b', ...more].indexOf(tenant)] ?? assert.fail();
    return server.onResolution({ name: 'x.test', addresses, ttlMs: 0 });
  };
}

test('sub-tenants do not multiply the addresses, and one that fills them leaves room for the others', async () => {
  const world = await serving('*.test:80');
  const resolve = await withTenants(world, 'a.one', 'a.two');
  world.connect(3, many(MAX_ADDRESSES));
  assert.equal(await resolve('a.one', many(MAX_ADDRESSES)), true);
  assert.equal(await resolve('a.two', many(MAX_ADDRESSES, 2)), false);
  assert.equal(await resolve('a.two', many(100, 2)), true, 'a sibling');
  assert.equal(await resolve('b', many(MAX_ADDRESSES)), true, 'another tenant');
});

test('the idle addresses of the largest sub-tenant make room for its siblings', async () => {
  const world = await serving('*.test:80');
  const resolve = await withTenants(world, 'a.one', 'a.two');
  const countOf = (tenant: string) => world.machine.sets[`${tenant} *.test`]?.split(' ').length;
  await resolve('a', many(10));
  await resolve('a.one', many(MAX_ADDRESSES - 10));
  assert.equal(await resolve('a.two', many(1000)), true);
  assert.equal(countOf('a'), 10);
  assert.equal(countOf('a.one'), AFTER_EVICTION - 10);
});

test("a tenant's new addresses change the table at a limited rate, and another tenant's do not wait", async () => {
  const world = await serving('*.test:80');
  const resolve = await withTenants(world, 'a.one');
  for (const address of many(PER_PERIOD.changes)) await resolve('a', [address]);
  const before = world.machine.steps.length;
  const late = many(50, 2).map((address) => resolve('a', [address]));
  late.push(resolve('a.one', ['10.0.0.1']));
  assert.ok(await isPending(Promise.race(late)));
  assert.equal(world.machine.steps.length, before);
  assert.equal(await resolve('b', ['10.0.0.1']), true);
  await world.pass(PERIOD_MS);
  assert.ok((await Promise.all(late)).every(Boolean));
  assert.equal(world.machine.sets['a *.test']?.split(' ').length, PER_PERIOD.changes + 50);
});

test("the work for an answer or an eviction does not multiply by the rules or the node's own addresses", async () => {
  const rules = ['*.test', '*.a.test', '*.b.a.test', 'c.b.a.test'].map((name) => `${name}:80`);
  const { resolve } = await serving(...rules);
  const counts = await callsDuring(async () => {
    await resolve('c.b.a.test', many(MAX_ADDRESSES / rules.length));
    await resolve('c.b.a.test', many(1, 2));
  });
  const callsOf = (name: string) =>
    [...counts].reduce((sum, [key, count]) => sum + (key.includes(`${name}@`) ? count : 0), 0);
  assert.equal(callsOf(' mayNameLeadTo'), MAX_ADDRESSES / rules.length + 1);
  assert.ok(callsOf('host-names.ts addressesOf') <= 2 * rules.length, "lists of the node's own addresses");
});
