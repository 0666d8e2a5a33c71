import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeGuarantee, lacksWays } from '../../../../../node/api/ui/shared/call-text.ts';
import {
  describeSamples,
  describeTarget,
  phaseRows,
} from '../../../../../node/api/ui/shared/latency-text.ts';
import { formatShare } from '../../../../../node/base/lib/format.ts';
import {
  addTiming,
  NO_TIMINGS,
  summarizeTimings,
  sumTimings,
} from '../../../../../node/calls/routing/latency-split.ts';
import { type CallTiming, VERDICTS } from '../../../../../protocols/schema/call-timing.ts';
import { TIMING as BASE_TIMING } from '../../../../support/builders/calls.ts';

const TIMING = { ...BASE_TIMING, computeMs: 60, ownWaitMs: 30, unknownMs: 10 };
const sampled = (latencyMs: number, timing: Partial<CallTiming> = {}) =>
  addTiming(NO_TIMINGS, { ...TIMING, ...timing }, latencyMs, 1.25);

test('a call misses its target by the sum of its delays, and the longest is the cause', () => {
  const tiny = { computeMs: 0.1, ownWaitMs: 0, unknownMs: 0 };
  for (const [sums, verdict] of [
    [sampled(129), 'kept'],
    [sampled(131), 'unknown'],
    [sampled(124, { queuedMs: 24 }), 'kept'],
    [sampled(126, { queuedMs: 26 }), 'queue'],
    [sampled(131, { overheadMs: 2 }), 'kept'],
    [sampled(127, { cpuWaitMs: 14, queuedMs: 13 }), 'cpu_wait'],
    [sampled(127, { startup: { tookMs: 20, endedAgoMs: 0 }, queuedMs: 27 }), 'cold_start'],
    [sampled(120, { mostCpuWaitMs: 9 }), 'unknown'],
    [sampled(138, { roundTripMs: 3 }), 'kept'],
    [sampled(139, { roundTripMs: 3 }), 'unknown'],
    [sampled(5, tiny), 'kept'],
    [sampled(5.5, tiny), 'unknown'],
    [sampled(2, { ...tiny, queuedMs: 0.9 }), 'kept'],
    [sampled(2, { ...tiny, queuedMs: 1.1 }), 'queue'],
  ] as const)
    assert.deepEqual(
      VERDICTS.filter((each) => sums[each] > 0),
      [verdict],
    );
});

test('only a measured wait counts as queue', () => {
  const split = (latencyMs: number, timing: Partial<CallTiming> = {}) => {
    const { platformMs, queueMs } = sampled(latencyMs, timing);
    return { platformMs, queueMs };
  };
  assert.deepEqual(split(103), { platformMs: 3, queueMs: 0 });
  assert.deepEqual(split(103, { queuedMs: 2 }), { platformMs: 1, queueMs: 2 });
  assert.deepEqual(split(103, { queuedMs: 9 }), { platformMs: 0, queueMs: 3 });
  assert.deepEqual(split(110), { platformMs: 10, queueMs: 0 });
  const startup = { tookMs: 50, endedAgoMs: 0 };
  assert.deepEqual(split(153, { startup, queuedMs: 51 }), { platformMs: 2, queueMs: 1 });
});

test('a cold start is the part of the wait in which the process was loading', () => {
  const coldMs = (endedAgoMs: number) => sampled(400, { startup: { tookMs: 200, endedAgoMs } }).coldStartMs;
  assert.deepEqual([0, 250, 9000].map(coldMs), [200, 50, 0]);
});

test('samples count by weight, and an older node or a version without a target adds no verdict', () => {
  const plain = addTiming(NO_TIMINGS, { ...TIMING, weight: 10 }, 100, undefined);
  const doubtful = sampled(100, { mostCpuWaitMs: 40 });
  const parts = [
    sampled(100, { weight: 7 }),
    sampled(200, { weight: 2, cpuWaitMs: 80, queuedMs: 16 }),
    doubtful,
    plain,
    undefined,
  ];
  assert.deepEqual(summarizeTimings(sumTimings(parts)), {
    latencySplit: {
      samples: 4,
      calls: 20,
      platformMs: 0.4,
      queueMs: 1.6,
      coldStartMs: 0,
      cpuWaitMs: 8,
      computeMs: 60,
      ownWaitMs: 30,
      unknownMs: 10,
    },
    target: { samples: 3, kept: 0.7, missed: 0.2, unknown: 0.1, mainCause: 'cpu_wait' },
  });
  assert.deepEqual([summarizeTimings(NO_TIMINGS), summarizeTimings(plain).target], [{}, undefined]);
  assert.equal(summarizeTimings(doubtful).target?.mainCause, null);
});

test('the text shows what is unknown, and never rounds a share to all or none', () => {
  const numbers = (text: string | null) => text?.match(/\d+/g)?.join(' ');
  assert.deepEqual([0, 0.001, 0.5, 0.999, 1].map(formatShare), ['0%', '<1%', '50%', '>99%', '100%']);
  const split = {
    samples: 3,
    calls: 50,
    queue_ms: 1,
    cold_start_ms: 0,
    cpu_wait_ms: 0,
    compute_ms: 3,
    own_wait_ms: 0,
    unknown_ms: 0,
  };
  assert.deepEqual(
    phaseRows(split).map(({ share }) => share),
    [0.25, 0, 0, 0.75, 0],
  );
  assert.equal(phaseRows({ ...split, platform_ms: 4 })[0]?.share, 0.5);
  assert.deepEqual(
    phaseRows({ ...split, unknown_ms: 4 }).map(({ label }) => label),
    ['queue', 'cold start', 'computing', 'not attributable'],
  );
  assert.equal(phaseRows({ ...split, unknown_ms: 4 }).at(-1)?.time, '4.00 ms');
  assert.deepEqual(
    [55, 200].map((calls) => numbers(describeSamples(split, calls))),
    ['3', '3 25'],
  );
  const target = { samples: 3, kept: 0.7, missed: 0.2, unknown: 0.1, main_cause: 'queue' } as const;
  assert.equal(numbers(describeTarget(target)), '70 3 20 10');
  assert.equal(numbers(describeTarget({ ...target, unknown: 0, main_cause: null })), '70 3');
  for (const text of [describeTarget(undefined), describeSamples(undefined, 1)])
    assert.match(text, /unknown/);
  const counts = { enforced: 0, emulated: 0, missed: 9, time_shared: 4 };
  assert.equal(numbers(describeGuarantee(counts)), '0 9 4');
  assert.deepEqual([counts, { ...counts, enforced: 1 }].map(lacksWays), [false, true]);
});

test('no share of kept targets is shown for calls that could not be judged', () => {
  const unjudged = { samples: 3, kept: 0, missed: 0, unknown: 1, main_cause: null };
  assert.match(describeTarget(unjudged), /^unknown[^%]*$/);
  const partly = describeTarget({ ...unjudged, missed: 0.1, unknown: 0.9, main_cause: 'queue' });
  assert.deepEqual(partly.match(/\d+%/g), ['10%', '90%']);
});
