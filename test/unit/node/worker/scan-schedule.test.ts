import assert from 'node:assert/strict';
import { test } from 'node:test';
import { chooseScans, type Urgency } from '../../../../node/worker/quota/scan-schedule.ts';

const resident = (name: string, ageMs: number, { hasRun = true, isIdle = false, wrote = false } = {}) => ({
  name,
  ageMs,
  isIdle,
  resident: { hasRun, hasWritten: () => wrote },
});

const ALL = [
  resident('frozen', 9e6, { hasRun: false, isIdle: true }),
  resident('called', 8000, { isIdle: true }),
  resident('serving', 7000),
  resident('writing', 1000, { wrote: true }),
  { name: 'run', ageMs: 0, isIdle: false, resident: null },
];

function choose(urgency: Urgency) {
  const { due, isPartial } = chooseScans(ALL, urgency, true);
  return [due.map(({ name }) => name).join(), isPartial];
}

test('resident processes that seem not to write are scanned one per round, and frozen ones not again', () => {
  assert.deepEqual(choose('none'), ['writing,run,called', true]);
  assert.deepEqual(choose('low'), ['run,called', true]);
});

test('while the disk fills, all processes that have run are scanned, and all others once it is critical', () => {
  assert.deepEqual(choose('filling'), ['serving,writing,run,called', false]);
  assert.deepEqual(choose('critical'), ['frozen,called,serving,writing,run', false]);
});

test('runs take turns, 16 a round, unless the disk is low or there is no baseline', () => {
  const scanned = (length: number, urgency: Urgency, isLimited: boolean) => {
    const runs = Array.from({ length }, (_, ageMs) => ({ ageMs, isIdle: false, resident: null }));
    const { due, isPartial } = chooseScans(runs, urgency, isLimited);
    return [due.length, due[0]?.ageMs, isPartial];
  };
  assert.deepEqual(scanned(16, 'none', true), [16, 15, false]);
  assert.deepEqual(scanned(17, 'none', true), [16, 16, true]);
  assert.deepEqual(scanned(17, 'low', true), [17, 16, false]);
  assert.deepEqual(scanned(17, 'none', false), [17, 16, false]);
});

test('a low disk makes pre-warmed processes due at once, and resident ones only every 2 s', () => {
  const warm = (ageMs: number) => ({ ageMs, isIdle: true, resident: null });
  const all = [warm(300_000), warm(299_999), ...[2000, 1999].map((ms) => resident('', ms, { wrote: true }))];
  const ages = (urgency: Urgency) => chooseScans(all, urgency, true).due.map(({ ageMs }) => ageMs);
  assert.deepEqual(ages('none'), [300_000, 2000, 1999]);
  assert.deepEqual(ages('low'), [300_000, 299_999, 2000]);
});
