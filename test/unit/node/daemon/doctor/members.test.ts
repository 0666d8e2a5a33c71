import assert from 'node:assert/strict';
import { createServer } from 'node:net';
import { describe, test } from 'node:test';
import { NAME_SERVERS } from '../../../../../node/base/net/addresses.ts';
import {
  checkClockSkew,
  checkInboundConnections,
  type MemberAnswer,
} from '../../../../../node/daemon/doctor/check-members.ts';
import { holderOf, listenersOf } from '../../../../../node/daemon/doctor/listeners.ts';
import type { Inspection } from '../../../../../protocols/schema/views.ts';
import { INSPECTION } from '../../cluster/mesh/fleet.ts';

const viewOf = (name: string, more: Partial<Inspection> = {}): Inspection => ({
  ...INSPECTION,
  node: { ...INSPECTION.node, id: name, name, mesh: ['/ip6/2001:db8::1/tcp/8300'] },
  ...more,
});
const ahead = (name: string, aheadMs: number): MemberAnswer => ({ view: viewOf(name), aheadMs });

describe('the checks that the doctor makes against other members', () => {
  test("doctor compares the local clock with the median of the members' clocks", () => {
    assert.equal(checkClockSkew([]).state, 'ok');
    assert.match(checkClockSkew([]).message, /--join/);
    const fine = checkClockSkew([ahead('a', 60_000), ahead('b', 40), ahead('c', -10)]);
    assert.deepEqual([fine.state, fine.message], ['ok', 'within 0.0 s of b']);
    const late = checkClockSkew([ahead('a', 60_000)]);
    assert.equal(late.state, 'missing');
    assert.match(late.message, /^60\.0 s behind a: .*chrony/);
    assert.match(checkClockSkew([ahead('a', -7_000)]).message, /^7\.0 s ahead of a/);
  });

  test('doctor names a member that cannot connect back to the node', () => {
    const peer = (connected: boolean) => ({
      view: viewOf('other', {
        peers: [
          {
            id: 'here',
            connected,
            addresses: [],
            remoteAddress: null,
            rttMs: null,
            lastHeardAtMs: null,
            redial: null,
          },
        ],
      }),
      aheadMs: 0,
    });
    assert.equal(checkInboundConnections(viewOf('here'), []), null, 'no member was queried');
    assert.equal(checkInboundConnections(viewOf('here'), [peer(true)])?.state, 'ok');
    const cutOff = checkInboundConnections(viewOf('here'), [peer(true), peer(false)]);
    assert.equal(cutOff?.state, 'missing');
    assert.match(cutOff.message, /^other .* \[2001:db8::1\]:8300: .*--announce/);
  });
});

test('doctor finds the process that listens on a port, and the ports of a process', async () => {
  for (const host of ['127.0.0.1', '::1']) {
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(0, host, resolve));
    const address = server.address();
    const port = typeof address === 'object' ? (address?.port ?? 0) : 0;
    assert.equal((await holderOf(port))?.pid, process.pid);
    const own = (await listenersOf(process.pid)).map((listener) => `${listener.host} ${listener.port}`);
    assert.ok(own.includes(`${host} ${port}`), own.join());
    await new Promise((resolve) => server.close(resolve));
    assert.equal(await holderOf(port), null);
  }
});

test("the tenants' name servers are not among a node's ports, each of which doctor would ask", async () => {
  await using server = createServer();
  await new Promise<void>((resolve) => server.listen(0, NAME_SERVERS.at(-1), resolve));
  assert.ok((await listenersOf(process.pid)).every(({ host }) => !NAME_SERVERS.includes(host)));
});
