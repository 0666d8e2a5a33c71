import assert from 'node:assert/strict';
import { test } from 'node:test';
import { overlapsWith } from '../../../../../node/base/net/address-ranges.ts';
import { emptyStatus } from '../../../../../node/cluster/consensus/status-view.ts';
import {
  KEEP_MS,
  MAX_PRIVATE_ADDRESSES,
  Machines,
  REVIEW_MS,
} from '../../../../../node/cluster/membership/machines.ts';
import { JoinHandler } from '../../../../../node/master/cluster/join-handler.ts';
import type { MachineAddresses } from '../../../../../protocols/schema/member.ts';
import { ControlRequest } from '../../../../../protocols/schema/messages.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { decode, encode } from '../../../../../protocols/wire/codec.ts';
import { memberOf, newMemberOf, peerId } from '../../../../support/builders/entities.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { stateWithTask } from '../state/fixtures.ts';

const SELF = peerId('self');
const OTHER = peerId('other');
const LOCAL_API = { host: '127.0.0.1', port: 8200 };
const PUBLIC = '203.0.113.1';

function setUp({
  addresses = [PUBLIC],
  api = LOCAL_API,
  stored = undefined as MachineAddresses | undefined,
} = {}) {
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  const world = { addresses, calls: 0 };
  const self = newMemberOf(SELF, { addresses: ['/ip4/10.0.0.1/tcp/8300'] });
  apply({ type: 'member-put', member: memberOf(SELF, { ...self, ...(stored && { machine: stored }) }) });
  apply({
    type: 'member-put',
    member: memberOf(OTHER, { name: 'other', addresses: ['/ip4/10.0.0.2/tcp/8300'] }),
  });
  const master = new JoinHandler({
    mesh: { id: OTHER },
    stateStore,
    propose: async (command) => succeed(apply(command)),
    clock,
  });
  const machines = new Machines({
    stateStore,
    consensus: { status: () => ({ ...emptyStatus(SELF), leader: OTHER }) },
    mesh: {
      id: SELF,
      async call(_to, sent) {
        const request = decode(ControlRequest, encode(ControlRequest, sent));
        assert.equal(request.type, 'admit');
        world.calls += 1;
        return succeed(await master.handle(SELF, request));
      },
    },
    self: () => self,
    readAddresses: () => world.addresses,
    clock,
  });
  machines.start(api);
  const rangesAfter = async (ms: number) => {
    await settled();
    clock.advance(ms);
    await settled();
    return stateStore.member(SELF)?.machine?.ranges;
  };
  return { machines, world, master, stateStore, rangesAfter, self };
}

test('a node stores its public addresses once, and no others', async () => {
  const addresses = ['127.0.0.1', '::1', 'fe80::1', '10.0.0.1', '2001:db8::1', PUBLIC];
  const { rangesAfter, world, machines } = setUp({ addresses });
  assert.deepEqual(await rangesAfter(0), [PUBLIC, '2001:db8::1']);
  await rangesAfter(2 * KEEP_MS);
  assert.equal(world.calls, 1);
  assert.deepEqual(machines.hosts().sort(), ['10.0.0.1', '10.0.0.2', '2001:db8::1', PUBLIC]);
});

test('a new address is stored at once, and a lost one stays for a while', async () => {
  const { rangesAfter, world } = setUp();
  world.addresses = ['203.0.113.2'];
  assert.deepEqual(await rangesAfter(REVIEW_MS), [PUBLIC, '203.0.113.2']);
  assert.deepEqual(await rangesAfter(KEEP_MS - 2 * REVIEW_MS), [PUBLIC, '203.0.113.2']);
  assert.deepEqual(await rangesAfter(REVIEW_MS), ['203.0.113.2']);
});

test('a node that starts before its interface is up keeps the stored addresses for a while', async () => {
  const stored = { ranges: [PUBLIC, '203.0.114.0/24'], api: LOCAL_API };
  const { rangesAfter } = setUp({ addresses: [], stored });
  assert.deepEqual(await rangesAfter(KEEP_MS - REVIEW_MS), stored.ranges);
  assert.deepEqual(await rangesAfter(REVIEW_MS), []);
});

test('thousands of addresses are all covered, and private ones displace none', async () => {
  const many = (prefix: string) =>
    Array.from({ length: 2000 }, (_, at) => `${prefix}.${at >> 6}.${(at & 63) * 3}`);
  const { rangesAfter, machines } = setUp({
    addresses: [...many('10.1'), ...many('203.1')],
    api: { host: '::', port: 1 },
  });
  const ranges = (await rangesAfter(0)) ?? [];
  assert.ok(many('203.1').every(overlapsWith(ranges)));
  assert.equal(ranges.filter((range) => range.startsWith('10.')).length, MAX_PRIVATE_ADDRESSES);
  assert.equal(machines.healthWarning, null);
});

test('addresses that are too scattered for the limit are a health warning', async () => {
  const addresses = Array.from({ length: 250 }, (_, at) => `204.${at}.0.1`);
  const { rangesAfter, machines } = setUp({ addresses });
  assert.equal((await rangesAfter(0))?.length, 240);
  assert.match(machines.healthWarning ?? '', /10 ranges more/);
});

test("a change of a member's name keeps its addresses, however often they have changed", async () => {
  const { master, self, stateStore, machines } = setUp();
  machines.stop();
  for (let port = 1; port < 10; port++)
    await master.handle(SELF, {
      type: 'admit',
      member: self,
      machine: { ranges: [PUBLIC], api: { host: '::', port } },
    });
  await master.handle(SELF, { type: 'admit', member: { ...self, name: 'new' } });
  assert.partialDeepStrictEqual(stateStore.member(SELF), { name: 'new', machine: { ranges: [PUBLIC] } });
});

test('a member cannot claim a large part of the internet, or anything but addresses', async () => {
  const { master, self } = setUp();
  for (const range of ['0.0.0.0/1', '2000::/3', 'example.com']) {
    const reply = await master.handle(SELF, {
      type: 'admit',
      member: self,
      machine: { ranges: [range], api: LOCAL_API },
    });
    assert.partialDeepStrictEqual(reply, { code: 'BAD_ADDRESS' });
  }
});

test('the API is at its bound address, or at all addresses of that IP version', () => {
  const addresses = [PUBLIC, '2001:db8::1', '172.17.0.1'];
  for (const [host, expected] of [
    ['127.0.0.1', ['127.0.0.1']],
    ['0.0.0.0', ['127.0.0.1', PUBLIC, '172.17.0.1', '10.0.0.2']],
    ['::', ['127.0.0.1', PUBLIC, '2001:db8::1', '172.17.0.1', '10.0.0.2']],
  ] as const) {
    const apis = setUp({ addresses, api: { host, port: 8200 } }).machines.apis();
    const isApi = overlapsWith(apis.flatMap(({ ranges }) => ranges));
    assert.deepEqual(['127.0.0.1', ...addresses, '10.0.0.2', '10.0.0.3'].filter(isApi), expected, host);
  }
});
