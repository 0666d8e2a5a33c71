import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type Domain,
  gainOf,
  hopCostOf,
  type Outlook,
  outlookOf,
  type Profile,
} from '../../../../../../node/master/budgets/cache/node-choice.ts';

const QUIET: Profile = { cpus: 1, callMs: 0, startMs: 0, neededWays: 0, sensitivity: 0, pressure: 0 };
const STREAMER = { ...QUIET, pressure: 1 };
const SENSITIVE = { ...QUIET, sensitivity: 2, pressure: 0.2 };
const PROTECTED = { ...QUIET, sensitivity: 1, tolerance: 0.1 };
const LARGE = { ...QUIET, neededWays: 13, tolerance: 0.1 };

const node = (profiles: readonly Profile[] = [], more: Partial<Domain> = {}, cpus = 0.5): Domain => ({
  cpus: 8,
  ways: 14,
  isPartitioned: true,
  size: 1,
  residents: profiles.map((profile) => ({ tenant: 'own', cpus, profile })),
  ...more,
});
const outlook = (profile: Profile, ...domains: Domain[]) =>
  outlookOf(domains, { tenant: 'own', cpus: 0.5 }, () => profile);
const moves = (profile: Profile, from: Domain, to: Domain) =>
  gainOf(outlook(profile, from), outlook(profile, to), 0) > 0;
const round = (value: number) => Number(value.toFixed(3));

for (const [title, profile, from, to, expected] of [
  ['sensitive work leaves a streamer', SENSITIVE, node([STREAMER]), node([QUIET]), true],
  ['a streamer leaves sensitive work', STREAMER, node([SENSITIVE]), node([STREAMER]), true],
  ['insensitive work stays beside a streamer', QUIET, node([STREAMER]), node(), false],
  ['sensitive work goes to a larger cache', SENSITIVE, node([], { size: 0.5 }), node(), true],
  ['insensitive work stays on a small cache', QUIET, node([], { size: 0.5 }), node(), false],
  ['sensitive work avoids a cache that guarantees fill', SENSITIVE, node([LARGE]), node([QUIET]), true],
  ['a guarantee leaves another that fills the cache', LARGE, node([LARGE]), node([QUIET]), true],
  ['a guarantee stays beside a streamer', LARGE, node([STREAMER]), node(), false],
  [
    'ways that are only counted move nothing',
    { ...LARGE, tolerance: 9 },
    node([LARGE], { isPartitioned: false }),
    node(),
    false,
  ],
  ['a gain within the noise moves nothing', SENSITIVE, node([STREAMER, STREAMER]), node([STREAMER]), false],
  ['an idle node alone is no reason to move', QUIET, node([QUIET], {}, 7), node(), false],
  ['work does not go to a loaded node', SENSITIVE, node([STREAMER]), node([QUIET], {}, 5.2), false],
  [
    'work leaves a loaded node for one less so',
    SENSITIVE,
    node([STREAMER], {}, 6),
    node([QUIET], {}, 5.2),
    true,
  ],
] as const)
  test(title, () => assert.equal(moves(profile, from, to), expected));

test('pauses count against both the protected function and its neighbour, but only without partitions', () => {
  const light = { ...QUIET, pressure: 0.11 };
  const pauses = (profile: Profile, ...others: Profile[]) =>
    round(
      outlook(profile, node(others, { isPartitioned: false })).cacheCost -
        outlook(profile, node(others)).cacheCost,
    );
  assert.equal(pauses(light, PROTECTED), 0.25);
  assert.equal(pauses(PROTECTED, light, light), 0.5);
  assert.equal(pauses({ ...light, pressure: 0.1 }, PROTECTED), 0, 'a tolerated neighbour');
  assert.equal(pauses({ ...PROTECTED, pressure: 1 }, PROTECTED), 0, 'two protected functions');
  assert.equal(pauses(light, ...Array(99).fill(PROTECTED)), 0.495, 'at most half of the time');
});

test('a function without load has a finite cost', () => {
  const domains = [node([PROTECTED], { isPartitioned: false })];
  assert.equal(round(outlookOf(domains, { tenant: 'own', cpus: 0 }, () => STREAMER).cacheCost), 0.4);
});

test('a node is as good as its best domain, and its load counts all domains', () => {
  const { domain, loadWithout, loadWith } = outlook(SENSITIVE, node([STREAMER]), node([QUIET]));
  assert.deepEqual({ domain, loadWithout, loadWith }, { domain: 1, loadWithout: 1 / 16, loadWith: 1.5 / 16 });
});

test("work leaves another tenant's node only while the loads stay comparable", () => {
  const bad: Outlook = { ...outlook(SENSITIVE, node([STREAMER])), cacheCost: 9 };
  const leaves = (hasOtherTenant: boolean, loadWithout: number, loadWith: number) =>
    gainOf({ ...bad, hasOtherTenant, loadWithout }, { ...outlook(QUIET, node()), loadWith }, 0) > 0;
  assert.equal(leaves(true, 0.01, 0.26), false, 'it would leave the node to that tenant');
  assert.equal(leaves(true, 0.01, 0.25), true, 'the destination stays nearly idle');
  assert.equal(leaves(true, 0.2, 0.4), true);
  assert.equal(leaves(true, 0.2, 0.41), false);
  assert.equal(leaves(false, 0.01, 0.6), true, 'a tenant may make room for its own function');
  const shared = { ...node(), residents: [{ tenant: 'other', cpus: 1, profile: QUIET }] };
  assert.deepEqual([outlook(QUIET, shared).hasOtherTenant, bad.hasOtherTenant], [true, false]);
});

test('a short call stays at its entry node, because the hop costs more than the cache', () => {
  const gain = (cpuMs: number) =>
    gainOf(outlook(SENSITIVE, node([STREAMER])), outlook(SENSITIVE, node()), hopCostOf(cpuMs));
  assert.equal(gain(1), 0);
  assert.ok(gain(50) > 0);
});

test('a neighbour with under a tenth of the load does not keep a function from its ways', () => {
  assert.equal(moves(LARGE, node([LARGE]), node([LARGE], {}, 0.04)), true);
  assert.equal(moves(LARGE, node([LARGE]), node([LARGE], {}, 0.06)), false);
});

test('a rare call needs its ways too, so it leaves both a busy function and another rare one', () => {
  const rareOn = (domain: Domain) => outlookOf([domain], { tenant: 'own', cpus: 0.001 }, () => LARGE);
  for (const cpus of [0.001, 0.5])
    assert.ok(gainOf(rareOn(node([LARGE], {}, cpus)), rareOn(node([QUIET])), 0) > 0, `${cpus}`);
});
