import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseAnnounced, parseTarget } from '../../../../../node/base/net/addresses.ts';

const PEER = '12D3KooWPqKrzVDKy2kExtuhbUhXZ8bMJu8XxXVwvm65dFGY4tri';

for (const [target, expected] of [
  ['192.0.2.1', '/ip4/192.0.2.1/tcp/8300'],
  ['192.0.2.1:9', '/ip4/192.0.2.1/tcp/9'],
  ['[2001:db8::1]', '/ip6/2001:db8::1/tcp/8300'],
  ['[2001:db8::1]:8301', '/ip6/2001:db8::1/tcp/8301'],
  ['2001:db8::1', '/ip6/2001:db8::1/tcp/8300'],
  ['node-7.example', '/dns/node-7.example/tcp/8300'],
  ['localhost:8301', '/dns/localhost/tcp/8301'],
  [' localhost ', '/dns/localhost/tcp/8300'],
  ['/ip4/192.0.2.1/tcp/7', '/ip4/192.0.2.1/tcp/7'],
  [`/ip4/192.0.2.1/tcp/7/p2p/${PEER}`, `/ip4/192.0.2.1/tcp/7/p2p/${PEER}`],
] as const) {
  test(`the dial target ${target} parses to ${expected}`, async () => {
    const parsed = await parseTarget(target);
    assert.equal(parsed.ok && parsed.value.toString(), expected);
  });
}

for (const target of [
  '',
  ':',
  ':80',
  'a:',
  'a:0',
  'a:65536',
  'a:x',
  'a b',
  '-a',
  '256.1.1.1',
  '[::1',
  '[x]:1',
  '[::1]8300',
  'http://a',
  '/',
  '/ip4/192.0.2.1',
  '/ip4/192.0.2.1/udp/7',
  '/nonsense/1',
]) {
  test(`the dial target "${target}" is refused with an explanation`, async () => {
    const parsed = await parseTarget(target);
    assert.equal(parsed.ok, false);
    assert.match(parsed.ok ? '' : parsed.error, /^write HOST, .*, not "/);
  });
}

for (const [target, expected] of [
  ['node-7.example', '/dns/node-7.example/tcp/8300'],
  ['203.0.113.9:9', '/ip4/203.0.113.9/tcp/9'],
  ['[2001:DB8::1]:8301', '/ip6/2001:db8::1/tcp/8301'],
  ['/dns4/node-7.example/tcp/1', '/dns4/node-7.example/tcp/1'],
] as const) {
  test(`a node can be announced as ${target}`, async () => {
    assert.deepEqual(await parseAnnounced(target), { ok: true, value: expected });
  });
}

for (const target of [
  '0.0.0.0:8300',
  '[::]:8300',
  `/ip4/192.0.2.1/tcp/7/p2p/${PEER}`,
  '/ip4/192.0.2.1/tcp/0',
]) {
  test(`a node cannot be announced as ${target}, which peers could not dial`, async () => {
    const parsed = await parseAnnounced(target);
    assert.match(parsed.ok ? '' : parsed.error, /^write an address at which others/);
  });
}
