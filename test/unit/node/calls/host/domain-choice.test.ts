import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type CallProfile,
  cheapest,
  type DomainOption,
  Spreader,
} from '../../../../../node/calls/host/domain-choice.ts';
import { type DomainLoad, DomainLoads } from '../../../../../node/calls/host/domain-loads.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const IDLE = { calls: 0, cpus: 0, startingCpus: 0, pressure: 0, sensitivity: 0, runPressure: 0 };
const CALL = { cpus: 1, pressure: 0, sensitivity: 0, callMs: 100, startMs: 250, neededWays: 0 };
const domain = (load: Partial<DomainLoad> = {}, more: Partial<DomainOption> = {}): DomainOption => ({
  id: 0,
  cpus: 8,
  ways: 16,
  sharedWays: 16,
  room: null,
  load: { ...IDLE, ...load },
  ...more,
});
const guaranteed = (freeWays: number, isReady = false, load = {}) =>
  domain(load, { room: { freeWays, isReady } });

const RULES: [title: string, call: Partial<CallProfile>, better: DomainOption, worse: DomainOption][] = [
  ['fewer calls that compute', {}, domain({ cpus: 2 }), domain({ cpus: 3 })],
  ['fewer calls per CPU', {}, domain({ cpus: 20 }, { cpus: 32 }), domain({ cpus: 6 })],
  ['the shorter queue for a CPU', {}, domain({ cpus: 20 }), domain({ cpus: 21 })],
  ['no burst that has just started', {}, domain({ cpus: 3 }), domain({ cpus: 1, startingCpus: 6 })],
  [
    'no streaming calls, if it is sensitive',
    { sensitivity: 0.5 },
    domain({ cpus: 3 }),
    domain({ pressure: 1 }),
  ],
  [
    'no streaming runs, if it is sensitive',
    { sensitivity: 0.5 },
    domain({ cpus: 3 }),
    domain({ runPressure: 1 }),
  ],
  [
    'more shared ways, if it is sensitive',
    { sensitivity: 0.5 },
    domain({ cpus: 3 }),
    domain({}, { sharedWays: 2 }),
  ],
  [
    'no sensitive calls, if it streams',
    { pressure: 1 },
    domain({ cpus: 3, pressure: 3 }),
    domain({ sensitivity: 0.5 }),
  ],
  [
    'a free CPU more than a quiet cache',
    { sensitivity: 0.5 },
    domain({ cpus: 5, pressure: 5 }),
    domain({ cpus: 8 }),
  ],
  ['the least summed need', { neededWays: 4 }, guaranteed(14), guaranteed(10, true)],
  ['ways that its class already has', { neededWays: 4 }, guaranteed(14, true, { cpus: 1 }), guaranteed(14)],
  [
    'a need that fits, even on a busy domain',
    { neededWays: 4 },
    guaranteed(4, false, { cpus: 6 }),
    guaranteed(3, true),
  ],
  ['a free CPU, if its need fits', { neededWays: 4 }, guaranteed(4), guaranteed(14, true, { cpus: 7 })],
];
for (const [title, changes, better, worse] of RULES)
  test(`a call prefers ${title}`, () => {
    const call = { ...CALL, ...changes };
    assert.deepEqual([cheapest([better, worse], call), cheapest([worse, better], call)], [better, better]);
  });

test('a best-effort function spreads once its calls have recently lost the time of a start', () => {
  const full = domain({ cpus: 13 });
  const empty = domain();
  const spreads = (gapMs: number, chosen = full) => {
    const spreader = new Spreader();
    return [0, 1, 2, 3].map((at) => spreader.review(chosen, [full, empty], CALL, at * gapMs) === empty);
  };
  assert.deepEqual(spreads(100), [false, false, true, false]);
  assert.ok(![...spreads(60_000), ...spreads(100, empty)].includes(true));
});

test('a guaranteed function spreads at the first real loss, but not to save a mask write', () => {
  const spreadsFrom = (chosen: DomainOption) =>
    new Spreader().review(chosen, [chosen, guaranteed(14, true)], { ...CALL, neededWays: 4 }, 0) !== null;
  assert.deepEqual([guaranteed(3), guaranteed(8, true), guaranteed(14)].map(spreadsFrom), [
    true,
    true,
    false,
  ]);
});

test('a call counts as a whole CPU for its expected CPU time, and then as its share until it ends', () => {
  const clock = new FakeClock();
  let traffic = new Map([[1, 8e9]]);
  const loads = new DomainLoads({ clock, runTraffic: () => traffic });
  const after = (ms: number) => {
    clock.advance(ms);
    loads.refresh();
    return loads.of(1);
  };
  const weight = { cpus: 0.25, pressure: 0.5, sensitivity: 2, callMs: 200 };
  const first = loads.enter(1, weight);
  const second = loads.enter(1, weight);
  first();
  const one = { calls: 1, cpus: 0.25, pressure: 0.125, sensitivity: 0.5, runPressure: 2 };
  assert.deepEqual(after(49), { ...one, startingCpus: 0.75 });
  traffic = new Map();
  assert.deepEqual(after(1), { ...one, startingCpus: 0 });
  second();
  assert.deepEqual([after(99), loads.of(0)], [IDLE, IDLE]);
});
