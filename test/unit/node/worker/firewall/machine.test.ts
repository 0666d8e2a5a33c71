import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseConnections, parseResolvers } from '../../../../../node/worker/firewall/machine.ts';

test('the resolvers are the valid nameserver lines, or else the local machine', () => {
  const lines = [
    '# nameserver 10.0.0.9',
    'nameserver 10.0.0.1#first',
    ' nameserver\tFE80::1%eth0 ; second',
    'nameserver dns.internal',
    'sortlist 10.0.0.8',
  ];
  assert.deepEqual(parseResolvers(lines.join('\n')), ['10.0.0.1', 'fe80::1']);
  assert.deepEqual(parseResolvers('search internal\n'), ['127.0.0.1']);
});

test('a connection has its uid and plain addresses, however ss writes them', () => {
  for (const [written, host] of Object.entries({
    '10.0.0.1': '10.0.0.1',
    '127.0.0.53%lo': '127.0.0.53',
    '[::1]': '::1',
    '[::ffff:127.0.0.1]': '127.0.0.1',
    '[fe80::1]%eth0': 'fe80::1',
  }))
    assert.deepEqual(
      parseConnections(`tcp   ESTAB 0      0   ${written}:40000  ${written}:5432 uid:7001 ino:5 sk:1 <->\n`),
      [{ uid: 7001, local: { host, port: 40_000 }, peer: { host, port: 5432 } }],
    );
});

test("root's connections are left out", () => {
  assert.deepEqual(parseConnections('udp ESTAB 0 0 10.0.0.1:68 10.0.0.2:67 ino:5 sk:1 <->\n'), []);
});
