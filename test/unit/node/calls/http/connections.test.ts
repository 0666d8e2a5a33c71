import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  Connections,
  connectionsFor,
  EXTRA_TRUSTED_CONNECTIONS,
} from '../../../../../node/calls/http/connections.ts';
import { ApiError } from '../../../../../node/calls/http/errors.ts';

function setUp({ maxConnections = 1000, maxConnectionsPerAddress = 2 } = {}) {
  const trustedProxies = ['198.51.100.0/24'];
  const connections = new Connections({ maxConnections, maxConnectionsPerAddress, trustedProxies });
  const evicted: string[] = [];
  /** Returns null if the connection is refused. */
  const arrive = (address: string, name = '') => {
    const place = connections.admit(address, () => evicted.push(name));
    return place instanceof ApiError ? null : place;
  };
  const busy = (address: string, name = '') => {
    const place = arrive(address, name);
    place?.setIdle(false);
    return place;
  };
  const admits = (addresses: string[]) => addresses.map((address) => busy(address) !== null);
  return { evicted, arrive, busy, admits };
}

test('the per-network limit counts all addresses of an IPv6 /64 together', () => {
  const addresses = ['2001:db8::1', '2001:db8::2', '2001:db8:0:0:3::1', '2001:db8:0:1::1', '2001:db8::'];
  assert.deepEqual(setUp().admits(addresses), [true, true, false, true, false]);
});

test("a trusted proxy has no per-network limit, but the listener's limit applies", () => {
  const { admits } = setUp({ maxConnections: 3 });
  assert.deepEqual(admits(Array(4).fill('::ffff:198.51.100.1')), [true, true, true, false]);
});

test('the per-network limit evicts the longest-idle connection of the same network, never a busy one', () => {
  const { evicted, arrive, busy, admits } = setUp({ maxConnectionsPerAddress: 3 });
  arrive('192.0.2.9', 'other');
  const [, second, third] = ['first', 'second', 'third'].map((name) => busy('192.0.2.1', name));
  for (const place of [third, second]) place?.setIdle(true);
  assert.deepEqual(
    [admits(Array(3).fill('192.0.2.1')), evicted],
    [
      [true, true, false],
      ['third', 'second'],
    ],
  );
});

test("the listener's limit evicts a connection of any network that has sent nothing", () => {
  const { evicted, arrive, admits } = setUp({ maxConnections: 1 });
  arrive('192.0.2.1', 'silent');
  assert.deepEqual([admits(['192.0.2.2', '192.0.2.3']), evicted], [[true, false], ['silent']]);
});

test('a connection leaves once, and is not evicted afterwards', () => {
  const { evicted, busy, admits } = setUp();
  const place = busy('192.0.2.1');
  busy('192.0.2.1');
  place?.leave();
  place?.leave();
  place?.setIdle(true);
  assert.deepEqual([admits(['192.0.2.1', '192.0.2.1']), evicted], [[true, false], []]);
});

test('beyond the limit, some local connections may ask for trust', () => {
  const { busy } = setUp({ maxConnections: 3 });
  const needs = Array.from({ length: EXTRA_TRUSTED_CONNECTIONS + 4 }, () => busy('127.0.0.1')?.needsTrust);
  assert.deepEqual(needs, [false, false, false, ...Array(EXTRA_TRUSTED_CONNECTIONS).fill(true), undefined]);
});

test('the limits follow the descriptor limit, up to a bound', () => {
  assert.deepEqual(
    [1024, 65_536, 2 ** 20, Number.POSITIVE_INFINITY].map((files) => Object.values(connectionsFor(files))),
    [
      [256, 256],
      [4096, 28_672],
      [4096, 65_536],
      [4096, 65_536],
    ],
  );
});
