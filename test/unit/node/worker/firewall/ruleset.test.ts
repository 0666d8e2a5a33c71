import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NON_PUBLIC_RANGES, networks, parseNetwork } from '../../../../../node/base/net/dial-rules.ts';
import { levelOf } from '../../../../../node/worker/firewall/policy.ts';
import {
  changeCommands,
  createCommands,
  EMPTY,
  hasChangedRules,
  type Ruleset,
  rulesetOf,
} from '../../../../../node/worker/firewall/ruleset.ts';

const SURROUNDINGS = { resolvers: ['127.0.0.53', '::1'], members: ['203.0.113.9', '203.0.113.9'] };
const PORT = 'meta l4proto { tcp, udp } th dport';

const level = (tenant: string, ...rules: string[]) => levelOf({ tenant, rules }, () => []);

/** Returns the rules of a uid's chain, in which each jump is replaced by the rules of its target. */
const rulesFor = (uid: number, { chains, users }: Ruleset) =>
  chains.get(users.get(uid) ?? '')?.map((rule) => chains.get(rule.replace(/^jump /, '')) ?? rule);

const ruleset = (chains: Record<string, string[]>, users: Record<number, string> = {}): Ruleset => ({
  chains: new Map(Object.entries(chains)),
  users: new Map(Object.entries(users).map(([uid, chain]) => [Number(uid), chain])),
});

test("a uid passes each level of its lineage, whose ranges come before public's refusals", () => {
  const tenants = new Map([
    ['a', [level('a', 'public:443', '10.0.0.0/8')]],
    ['a.b', [level('a', 'public:443', '10.0.0.0/8'), level('a.b', 'public', '[::1]:80')]],
  ]);
  assert.deepEqual(rulesFor(7, rulesetOf(tenants, new Map([[7, 'a.b']]), SURROUNDINGS)), [
    'tcp flags & rst == rst accept',
    `ip daddr { 127.0.0.53 } ${PORT} 53 accept`,
    `ip6 daddr { ::1 } ${PORT} 53 accept`,
    ['ip daddr { 10.0.0.0/8 } return', `${PORT} 443 goto public`, 'goto refuse'],
    [`ip6 daddr { ::1 } ${PORT} 80 return`, 'goto public', 'goto refuse'],
    'accept',
  ]);
});

test('a process whose rules have been removed is refused until it is replaced', () => {
  const made = rulesetOf(new Map([['a', []]]), new Map([[7, 'a']]), SURROUNDINGS);
  assert.equal(rulesFor(7, made)?.at(-1), 'goto refuse');
});

test("public refuses the machine's own addresses, the members, and each other range once", () => {
  const [own, ...rest] = rulesetOf(new Map(), new Map(), SURROUNDINGS).chains.get('public') ?? [];
  assert.equal(own, 'fib daddr type local goto refuse');
  assert.equal(rest.pop(), 'ip daddr { 203.0.113.9 } goto refuse');
  const listed = rest.flatMap((rule) => /\{ (.*) \} goto refuse/.exec(rule)?.[1]?.split(', ') ?? []);
  for (const range of NON_PUBLIC_RANGES) {
    const { address = '', family } = parseNetwork(range) ?? {};
    const covering = listed.filter((each) => networks([each]).check(address, family));
    assert.equal(covering.length, 1, range);
  }
});

test("a tenant's name reaches no command", () => {
  const made = rulesetOf(new Map([['acme', [level('acme')]]]), new Map([[7, 'acme']]), SURROUNDINGS);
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
    'delete element t users { 2 }',
    'delete element t users { 3 }',
    'add element t users { 2 : jump new }',
    'add element t users { 4 : jump kept }',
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
