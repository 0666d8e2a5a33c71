import assert from 'node:assert/strict';
import { test } from 'node:test';
import { levelOf } from '../../../../../node/base/net/tenant-rules.ts';
import { judgeOf, namesIn } from '../../../../../node/worker/firewall/policy.ts';
import { describeRefusal } from '../../../../../node/worker/firewall/refusal-log.ts';

const SURROUNDINGS = { resolvers: ['127.0.0.53'], members: ['203.0.113.9', '2001:db8:1::/120'] };
const addressesOf = (name: string) =>
  name.startsWith('un') ? [] : ['10.0.0.5', 'fd00::5', '127.0.0.1', '203.0.113.9'];

function refusing(lineage: Record<string, readonly string[]>, host: string, port: number): string[] {
  const levels = Object.entries(lineage).map(([tenant, rules]) => levelOf({ tenant, rules }));
  return judgeOf(levels, SURROUNDINGS, addressesOf)({ host, port });
}

test('a rule permits only its own addresses and port', () => {
  for (const [rule, host, port, isPermitted] of [
    ['public', '203.0.113.1', 80, true],
    ['public', '2001:db8::1', 80, true],
    ['public:443', '203.0.113.1', 443, true],
    ['public:443', '203.0.113.1', 80, false],
    ['10.0.3.0/24', '10.0.3.255', 1, true],
    ['10.0.3.0/24', '10.0.4.0', 1, false],
    ['10.0.3.0/24', '203.0.113.1', 1, false],
    ['127.0.0.1:5432', '127.0.0.1', 5432, true],
    ['127.0.0.1:5432', '127.0.0.1', 6379, false],
    ['127.0.0.1:5432', '::1', 5432, false],
    ['::/1', '::1', 80, true],
    ['::/1', '10.0.0.1', 80, false],
    ['203.0.113.9', '203.0.113.9', 80, true],
    ['db.internal:6379', '10.0.0.5', 6379, true],
    ['db.internal:6379', 'fd00::5', 6379, true],
    ['db.internal:6379', '10.0.0.5', 22, false],
    ['unresolved.internal:6379', '10.0.0.5', 6379, false],
    ['db.internal:6379', '203.0.113.9', 6379, true],
    ['*.internal:6379', '10.0.0.5', 6379, true],
    ['*.internal:6379', '203.0.113.9', 6379, false],
    ['*.internal:6379', '127.0.0.1', 6379, false],
    ['public', '64:ff9b::cb00:7101', 80, true],
    ['203.0.113.1', '64:ff9b::cb00:7101', 80, true],
    ['10.0.0.1', '64:ff9b::a00:1', 80, false],
    ['a rule of a newer release', '203.0.113.1', 80, false],
  ] as const)
    assert.equal(refusing({ a: [rule] }, host, port).length === 0, isPermitted, `${rule}, ${host} ${port}`);
});

test('public excludes loopback, private and link-local addresses, and the members', () => {
  for (const host of [
    '127.0.0.2',
    '::1',
    '192.168.0.1',
    'fd00::1',
    '169.254.0.1',
    'fe80::1',
    '203.0.113.9',
    '2001:db8:1::ff',
    ...['a00:1', '7f00:1', 'a9fe:a9fe', 'cb00:7109'].map((embedded) => `64:ff9b::${embedded}`),
  ])
    assert.deepEqual(refusing({ a: ['public'] }, host, 80), ['a'], host);
});

test('any rule lets a tenant ask the resolvers, on their port alone', () => {
  assert.deepEqual(refusing({ a: ['10.0.0.1'] }, '127.0.0.53', 53), []);
  assert.deepEqual(refusing({ a: ['10.0.0.1'] }, '127.0.0.53', 54), ['a']);
  assert.deepEqual(refusing({ a: ['10.0.0.1'] }, '127.0.0.1', 53), ['a']);
  assert.deepEqual(refusing({ a: [], 'a.b': ['127.0.0.53'] }, '127.0.0.53', 53), ['a']);
});

test('a destination must pass every tenant of a lineage', () => {
  const lineage = { a: ['10.0.0.1', '10.0.0.2'], 'a.b': ['10.0.0.2', '10.0.0.3'] };
  assert.deepEqual(refusing(lineage, '10.0.0.1', 80), ['a.b']);
  assert.deepEqual(refusing(lineage, '10.0.0.2', 80), []);
  assert.deepEqual(refusing(lineage, '10.0.0.3', 80), ['a']);
  assert.deepEqual(refusing(lineage, '10.0.0.4', 80), ['a', 'a.b']);
});

test('only host names need a lookup', () => {
  assert.deepEqual(
    namesIn([levelOf({ tenant: 'a', rules: ['public', '10.0.0.1:80', 'DB:80', 'db:81', 'no port'] })]),
    ['db'],
  );
});

test('a refusal names the address, and a command for each tenant that refuses it', () => {
  const line = describeRefusal('UDP', { host: '::1', port: 80 }, ['a', 'a.b']);
  assert.match(line, / UDP to \[::1\]:80;/);
  assert.match(line, /set a --network '\+\[::1\]:80' && fsched tenants set a\.b --network '\+\[::1\]:80'\n$/);
  assert.doesNotMatch(describeRefusal('TCP', { host: '::1', port: 80 }, []), /admin/);
});

test('the advice is the name that led to the address, unless that is no plain host name', () => {
  const advice = (asked: string) =>
    /--network (.*)/
      .exec(describeRefusal('TCP', { host: '10.0.0.1', port: 80 }, ['a'], { asked }))?.[1]
      ?.replaceAll("'", '');
  assert.equal(advice('s3.example'), '+s3.example:80');
  for (const asked of ['*.com', 'public', 'a,public', '10.0.0.2'])
    assert.equal(advice(asked), '+10.0.0.1:80', asked);
});
