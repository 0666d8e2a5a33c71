import assert from 'node:assert/strict';
import { test } from 'node:test';
import { judge, mergeSamples } from '../../../../../node/calls/routing/outage-rule.ts';
import { count, sampleAt } from '../../../../../node/calls/routing/outcome-log.ts';
import type { Sample } from '../../../../../protocols/schema/call-outcomes.ts';

/** Each word is an interval. `.` is a success, `x` a failure, `?` a stranger's failure, and `4` a 404. */
function samplesOf(text: string, stepMs = 10_000): Sample[] {
  const samples: Parameters<typeof sampleAt>[0] = [];
  for (const [at, word] of text.trim().split(' ').entries())
    for (const call of word) {
      const sample = sampleAt(samples, at * stepMs);
      if (call === '4') sample.calls += 1;
      else count(sample, 1, Number(call !== '.'));
      sample.doubtful += Number(call === '?');
    }
  return samples;
}

function verdictOf(text: string, isFinal = false, stepMs?: number): string {
  const { episode } = judge(samplesOf(text, stepMs), isFinal);
  return episode === null ? 'well' : episode.isTentative ? 'tentative' : 'failing';
}

for (const [title, cases] of Object.entries({
  'three failures in a row start a problem': {
    '. xx': 'well',
    '. xxx': 'failing',
    '. x xx': 'failing',
    '. xx . x': 'well',
  },
  "a stranger's failures must go on": {
    '. ?????': 'well',
    '. ?? ??': 'well',
    '. ? ? ? ? ? ? ?': 'well',
    '. ???? ???? ???? ???? ????': 'well',
    '. ?? ?? ? ? ? ?': 'failing',
    '. x x ?': 'well',
    '. x x ??': 'failing',
    '? ?': 'well',
  },
  'three failures among seven start a problem': { 'x . . x . . x': 'failing', 'x . . . x . . x': 'well' },
  'a function that has never worked is tentative': { x: 'tentative', 'x x': 'tentative', 'x .': 'well' },
  'one success ends a full outage': { '. x x x .': 'well', '. xxx.': 'well', '..x x x x .': 'well' },
  'a partial failure needs more successes, and starts nothing meanwhile': {
    'x . x . x': 'failing',
    'x . x . x . .': 'failing',
    'x . x . x . . .': 'tentative',
    'x . x . x .........': 'tentative',
    'x . x . x ..........': 'well',
    'x.x x.x x.x x.x x.x...': 'tentative',
  },
  'a 404 proves nothing, and an icon after each failed page hides nothing': {
    '. xxx 4444 4': 'failing',
    '. x4 x4 x4': 'failing',
    '. x. x. x.': 'failing',
  },
  'a page that always fails is not hidden by its assets': {
    ['...x '.repeat(6)]: 'well',
    ['...x '.repeat(7)]: 'failing',
    ['.........x '.repeat(9)]: 'well',
  },
  'one failure after an outage starts no other': { [`${'x '.repeat(30)}. x`]: 'well' },
  'a tenth of the calls must fail for long, and still': {
    ['. . . . . x '.repeat(8)]: 'well',
    ['. . . . . x '.repeat(9)]: 'failing',
    [`${'. . . . . x '.repeat(8)}${'. '.repeat(18)}x`]: 'well',
  },
}))
  test(title, () => {
    for (const [text, verdict] of Object.entries(cases)) assert.equal(verdictOf(text), verdict, text);
  });

test('one final failure starts a problem, which outlasts single successes between failures', () => {
  assert.equal(verdictOf('. x', true), 'failing');
  assert.equal(verdictOf('. x .', true), 'failing');
  assert.equal(verdictOf('. x . .', true), 'well');
  assert.equal(verdictOf('. x .', true, 3_600_000), 'well');
  assert.equal(verdictOf('x . x .', true, 3_600_000), 'failing');
  assert.equal(verdictOf('x . x .', true, 24 * 3_600_000), 'well');
});

test('an episode counts the calls since its first failure, and is an outage if most fail', () => {
  assert.deepEqual(judge(samplesOf('... xx xx')).episode, {
    calls: 4,
    failures: 4,
    isOutage: true,
    isTentative: false,
  });
  assert.equal(judge(samplesOf('. . . . . x '.repeat(9))).episode?.isOutage, false);
});

test('a remembered end closes a problem without the successes that ended it', () => {
  const end = { atMs: 50_000, calls: 0, failures: 0, doubtful: 0, streak: 0, isEnd: true } as const;
  assert.deepEqual(judge([...samplesOf('x x x'), end]), { episode: null, end });
});

test("a success on one node does not count as later than another node's failure", () => {
  const merged = mergeSamples([...samplesOf('xxx'), ...samplesOf('. .4.')]);
  assert.deepEqual(
    merged.map(({ calls, streak }) => ({ calls, streak })),
    [
      { calls: 4, streak: 0 },
      { calls: 3, streak: 2 },
    ],
  );
});

test('a remembered end does not close a problem whose interval ends with a failure', () => {
  const sample = { atMs: 0, calls: 4, failures: 3, doubtful: 0, isEnd: true } as const;
  assert.notEqual(judge([{ ...sample, streak: 0 }]).episode, null);
  assert.equal(judge([{ ...sample, streak: 1 }]).episode, null);
});
