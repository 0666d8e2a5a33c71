import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { clientOf, loggedAddress } from '../../../../../node/calls/http/client.ts';
import { clientAddress } from '../../../../../node/calls/http/trusted-proxies.ts';
import { other, type Rest, startRest, until } from '../../api/rest/harness.ts';
import { StubNode } from '../../api/rest/stub-node.ts';

const RANGES = ['10.0.0.0/24', '2001:db8:1::/48', '192.0.2.9'];
const BEHIND_PROXY = { trustedProxies: ['127.0.0.1'] };
/** With this clock, a window of the rate limit never ends. */
const STOPPED = { ...systemClock, monotonicMs: () => 0 };
const from = (address: string, { stub }: Rest) => ({
  'x-forwarded-for': address,
  ...stub.addToken('secret', 'admin'),
});

for (const [rule, peer, forwardedFor, expected] of [
  ['an untrusted peer is the client', '10.0.1.1', '198.51.100.7', '10.0.1.1'],
  ['loopback is not trusted by itself', '127.0.0.1', '198.51.100.7', '127.0.0.1'],
  ['without the header, the proxy is the client', '10.0.0.2', '', '10.0.0.2'],
  ["the client's own claims are ignored", '10.0.0.2', '10.0.0.3, 127.0.0.1, 198.51.100.7', '198.51.100.7'],
  [
    'trusted hops are skipped',
    '10.0.0.2',
    '203.0.113.1,198.51.100.7 ,\t192.0.2.9,2001:db8:1::5',
    '198.51.100.7',
  ],
  ['if all hops are trusted, the first is the client', '10.0.0.2', '10.0.0.4, 10.0.0.3', '10.0.0.4'],
  ['empty list elements are skipped', '10.0.0.2', '198.51.100.7,, ', '198.51.100.7'],
  ['ports are dropped', '2001:db8:1::1', '198.51.100.7:4711, [2001:db8:1::2]:80', '198.51.100.7'],
  ['IPv6 has one spelling', '10.0.0.2', '[2001:0DB8:0:0::0007]', '2001:db8::7'],
  ['a zone is dropped', '10.0.0.2', 'fe80::1%eth0', 'fe80::1'],
  ['IPv4-mapped addresses are IPv4', '10.0.0.2', '::FFFF:c633:6407, ::ffff:10.0.0.3', '198.51.100.7'],
] as const)
  test(`X-Forwarded-For: ${rule}`, () => assert.equal(clientAddress(peer, forwardedFor, RANGES), expected));

test('X-Forwarded-For: the search ends at an entry that is not an address', () => {
  for (const garbage of [
    'unknown',
    'a.example:80',
    '1.2.3',
    '01.2.3.4',
    '1.2.3.4:x',
    '[::1',
    '1.2.3.4 5.6.7.8',
    '"::1"',
  ])
    assert.equal(
      clientAddress('10.0.0.2', `198.51.100.7, ${garbage}, 10.0.0.3`, RANGES),
      '10.0.0.3',
      garbage,
    );
});

test('the clients of a trusted proxy have their own rate limits, and are never local users', async () => {
  for (const [options, second] of [
    [BEHIND_PROXY, 401],
    [{}, 429],
  ] as const) {
    await using rest = await startRest({ ...options, rateLimit: 1 }, undefined, { clock: STOPPED });
    const statusOf = async (address: string) =>
      (await rest.call('GET', '/tasks', undefined, { 'x-forwarded-for': address })).status;
    const statuses = [];
    for (let count = 0; count < 6; count++) statuses.push(await statusOf(`192.0.2.${count}, 198.51.100.7`));
    assert.deepEqual([...statuses, await statusOf('127.0.0.1')], [401, 401, 401, 401, 401, 429, second]);
  }
});

test('the clients of a trusted proxy have their own shares of the connections', async () => {
  const stub = new StubNode();
  const gate = Promise.withResolvers<void>();
  let waiting = 0;
  const { runReader } = stub.services;
  const awaitEnd = runReader.awaitEnd.bind(runReader);
  runReader.awaitEnd = async (...asked) => {
    waiting += 1;
    await gate.promise;
    return awaitEnd(...asked);
  };
  await using rest = await startRest({ ...BEHIND_PROXY, maxConnectionsPerAddress: 1 }, stub);
  const wait = (address: string) =>
    rest.call('POST', '/submit?wait=30', { function_name: 'f' }, from(address, rest));
  const admitted = [wait('198.51.100.7'), wait('198.51.100.8')];
  await until(() => waiting === 2);
  assert.equal((await wait('198.51.100.7')).status, 429);
  gate.resolve();
  await Promise.all(admitted);
});

test('the audit log has the address from a trusted proxy or else the connection, also through a follower', async () => {
  await using master = await startRest(BEHIND_PROXY);
  await using trusting = await startRest(BEHIND_PROXY);
  await using plain = await startRest();
  for (const { stub } of [trusting, plain]) {
    stub.authorityNow = other(master);
    stub.addToken('secret', 'admin');
  }
  const headers = { ...from('198.51.100.7', master), 'fsched-client-address': '203.0.113.1' };
  const change = (rest: Rest) => rest.call('POST', '/tokens', { kind: 'api' }, headers);
  for (const rest of [master, trusting, plain]) await change(rest);
  assert.deepEqual(
    master.stub.auditEvents.map((event) => event.clientAddress),
    ['198.51.100.7', '198.51.100.7', '127.0.0.1'],
  );
});

test('an IPv4 client of a dual-stack listener has its IPv4 address, and only a proxy can name another', () => {
  const headers = { 'x-forwarded-for': '203.0.113.5' };
  for (const [remoteAddress, address, isProxied] of [
    ['::ffff:198.51.100.7', '198.51.100.7', false],
    ['::ffff:10.0.0.1', '203.0.113.5', true],
    ['::1', '::1', false],
    [undefined, '', false],
  ] as const) {
    const socket = { remoteAddress };
    assert.deepEqual(clientOf(socket, headers, { tls: null, trustedProxies: RANGES }, null), {
      address,
      isProxied,
      isTls: false,
      member: null,
      socket,
    });
  }
});

test('a logged address fits an audit entry, and is absent if it is unknown', () => {
  const logged = (remoteAddress?: string) =>
    loggedAddress(clientOf({ remoteAddress }, {}, { tls: null, trustedProxies: [] }, null));
  assert.equal(logged('198.51.100.7'), '198.51.100.7');
  assert.equal(logged('fe80::1%enx0123456789ab'), 'fe80::1');
  assert.equal(logged(), undefined);
});
