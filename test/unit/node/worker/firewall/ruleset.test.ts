import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NON_PUBLIC_RANGES, networks, parseNetwork } from '../../../../../node/base/net/dial-rules.ts';
import { type Level, levelOf } from '../../../../../node/base/net/tenant-rules.ts';
import {
  chainsOf,
  changeCommands,
  createCommands,
  EMPTY,
  hasChangedRules,
  type Ruleset,
  usersOf,
} from '../../../../../node/worker/firewall/ruleset.ts';

const SURROUNDINGS = { resolvers: ['127.0.0.53', '::1'], members: ['203.0.113.9', '203.0.113.9'] };
const PORT = 'meta l4proto { tcp, udp } th dport';

const level = (tenant: string, ...rules: string[]) => levelOf({ tenant, rules });

const rulesetOf = (
  tenants: Map<string, Level[]>,
  users: Map<number, string>,
  around: typeof SURROUNDINGS,
): Ruleset => ({
  ...EMPTY,
  chains: chainsOf(
    new Map([...tenants].map(([name, levels]) => [name, { levels, ports: [{ udp: 1, tcp: 2 }] }])),
    around,
  ),
  users: usersOf(users),
});
const unhashed = (value: unknown) => JSON.parse(JSON.stringify(value).replace(/_[0-9a-f]{24}/g, ''));

/** Returns the rules of a uid's chain, in which each jump is replaced by the rules of its target. */
const rulesFor = (uid: number, { chains, users }: Ruleset) =>
  chains.get(users.get(uid) ?? '')?.map((rule) => chains.get(rule.replace(/^jump /, '')) ?? rule);

const ruleset = (chains: Record<string, string[]>, users: Record<number, string> = {}): Ruleset => ({
  ...EMPTY,
  chains: new Map(Object.entries(chains)),
  users: new Map(Object.entries(users).map(([uid, chain]) => [Number(uid), chain])),
});

test("a uid passes each level of its lineage, whose ranges come before public's refusals", () => {
  const tenants = new Map([
    ['a', [level('a', 'public:443', '10.0.0.0/8')]],
    ['a.b', [level('a', 'public:443', '10.0.0.0/8'), level('a.b', 'public', '[::1]:80')]],
  ]);
  assert.deepEqual(unhashed(rulesFor(7, rulesetOf(tenants, new Map([[7, 'a.b']]), SURROUNDINGS))), [
    'ip daddr 127.53.0.53-127.53.0.55 goto dns',
    'tcp flags & rst == rst accept',
    `ip daddr { 127.0.0.53 } ${PORT} 53 goto dns`,
    `ip6 daddr { ::1 } ${PORT} 53 goto dns`,
    ['ip daddr { 10.0.0.0/8 } return', `${PORT} 443 goto public`, 'goto refuse'],
    [`ip6 daddr { ::1 } ${PORT} 80 return`, 'goto public', 'goto refuse'],
    'accept',
  ]);
});

test("a DNS packet passes its tenant's rate, and then a higher one that sub-tenants share", () => {
  const tenants = new Map(['a', 'a.b', 'c'].map((name) => [name, [level(name, 'public')]]));
  const { chains } = rulesetOf(tenants, new Map(), SURROUNDINGS);
  const [a = [], sub, other] = [...chains]
    .filter(([name]) => name.startsWith('dns_'))
    .map(([, rules]) => rules);
  const [own, jump = ''] = a;
  assert.equal(own, 'limit rate over 2000/second burst 10000 packets goto refuse');
  assert.deepEqual(chains.get(jump.replace('jump ', '')), [
    'limit rate over 2667/second burst 13334 packets goto refuse',
  ]);
  assert.equal(sub?.[1], jump);
  assert.notEqual(other?.[1], jump);
});

test('a process whose rules have been removed is refused until it is replaced', () => {
  const made = rulesetOf(new Map([['a', []]]), new Map([[7, 'a']]), SURROUNDINGS);
  assert.equal(rulesFor(7, made)?.at(-1), 'goto refuse');
});

test("public refuses the machine's own addresses, the members, and each other range once", () => {
  const { chains } = rulesetOf(new Map(), new Map(), SURROUNDINGS);
  assert.deepEqual(chains.get('foreign'), [
    'fib daddr type local goto refuse',
    'ip daddr { 203.0.113.9 } goto refuse',
    'ip6 daddr { 64:ff9b::cb00:7109 } goto refuse',
  ]);
  const rest = chains.get('public') ?? [];
  assert.equal(rest.at(-1), 'goto foreign');
  const listed = rest.flatMap((rule) => /\{ (.*) \} goto refuse/.exec(rule)?.[1]?.split(', ') ?? []);
  for (const range of NON_PUBLIC_RANGES) {
    const { address = '', family } = parseNetwork(range) ?? {};
    const covering = listed.filter((each) => networks([each]).check(address, family));
    assert.equal(covering.length, 1, range);
  }
});

test("a tenant's name reaches no command", () => {
  const made = rulesetOf(
    new Map([['acme', [level('acme', 'acme.test:80')]]]),
    new Map([[7, 'acme']]),
    SURROUNDINGS,
  );
  assert.doesNotMatch(changeCommands('t', EMPTY, made).join(), /acme/);
});

test('a table has an owner, and limits its log apart from the refusal itself', () => {
  const commands = createCommands('t', 9);
  assert.equal(commands[0], 'add table t { flags owner; }');
  const [log = '', ...verdicts] = commands.filter((each) => each.startsWith('add rule t refuse '));
  assert.match(log, /limit rate .* log group 9 /);
  assert.deepEqual(verdicts, [
    'add rule t refuse tcp flags & syn == syn reject with tcp reset',
    'add rule t refuse drop',
  ]);
});

test('a change adds chains before their use, deletes them after it, and leaves the rest alone', () => {
  const from = ruleset({ kept: ['k'], edited: ['e'], x: ['jump y'], y: [] }, { 1: 'kept', 2: 'x', 3: 'x' });
  const to = ruleset({ kept: ['k'], edited: ['jump new'], new: ['n'] }, { 1: 'kept', 2: 'new', 4: 'kept' });
  assert.deepEqual(changeCommands('t', from, to), [
    'add chain t new',
    'flush chain t edited',
    'add rule t edited jump new',
    'flush chain t new',
    'add rule t new n',
    'flush map t users',
    'add map t users { type uid : verdict; elements = { 1 : jump kept, 2 : jump new, 4 : jump kept } }',
    'flush chain t x',
    'flush chain t y',
    'delete chain t x',
    'delete chain t y',
  ]);
  assert.deepEqual(changeCommands('t', to, to), []);
});

test('only an edit of an existing chain can affect open connections', () => {
  const from = ruleset({ a: ['one'], b: ['two'] });
  assert.equal(hasChangedRules(from, ruleset({ a: ['one'], b: [] })), true);
  assert.equal(hasChangedRules(from, ruleset({ a: ['one'], c: ['three'] }, { 1: 'a' })), false);
});

test('a plain name may lead to a member, so it comes before the wildcards, which may not', () => {
  const made = rulesetOf(
    new Map([['a', [level('a', '*.test:80', 'db:80')]]]),
    new Map([[7, 'a']]),
    SURROUNDINGS,
  );
  assert.deepEqual(unhashed(rulesFor(7, made)?.at(-2)), [
    `ip daddr @ip ${PORT} 80 return`,
    `ip6 daddr @ip6 ${PORT} 80 return`,
    `ip daddr @ip ${PORT} 80 goto foreign`,
    `ip6 daddr @ip6 ${PORT} 80 goto foreign`,
    'goto refuse',
  ]);
});

test('a start, and a new address, add only what is new; a removal refills the set', () => {
  const withSet = (...addresses: string[]): Ruleset => ({ ...EMPTY, sets: new Map([['a db', addresses]]) });
  const change = (from: Ruleset, to: Ruleset) => unhashed(changeCommands('t', from, to));
  assert.deepEqual(change(ruleset({}, { 1: 'x' }), ruleset({}, { 1: 'x', 2: 'y' })), [
    'add map t users { type uid : verdict; elements = { 2 : jump y } }',
  ]);
  assert.deepEqual(change(EMPTY, withSet()), [
    'add set t ip { type ipv4_addr; }',
    'add set t ip6 { type ipv6_addr; }',
  ]);
  assert.deepEqual(change(withSet('10.0.0.1'), withSet('10.0.0.1', '::1')), [
    'add set t ip6 { type ipv6_addr; elements = { ::1 } }',
  ]);
  assert.deepEqual(change(withSet('10.0.0.1', '::1'), withSet('10.0.0.1', '10.0.0.2')), [
    'flush set t ip',
    'add set t ip { type ipv4_addr; elements = { 10.0.0.1, 10.0.0.2 } }',
    'flush set t ip6',
  ]);
  assert.deepEqual(change(withSet('::1'), EMPTY), ['delete set t ip', 'delete set t ip6']);
});
