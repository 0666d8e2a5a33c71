import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseConnections } from '../../../../../node/worker/firewall/machine.ts';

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
