import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { callStopwatch, repeatVariable } from '../../../../../node/worker/profilers/warm-calls.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { run } from './harness.ts';

/** Each handler modifies its event, and starts to fail at the call number that the event contains. */
const HANDLERS = {
  'app.py':
    'n = 0\ndef handler(event):\n    global n\n    n += 1\n    assert n < event.pop()\n    return n\n',
  'index.mjs':
    'let n = 0; export async function handler(event) { if (++n < event.pop()) return n; throw new Error(); }',
};

for (const [file, code] of Object.entries(HANDLERS)) {
  test(`${file}: profiling repeats a call with a fresh event, and only the first call must succeed`, async () => {
    const failingAt = (call: number) =>
      run({ [file]: code }, { events: [`[${call}]`], environment: { FSCHED_PROFILE_FILE: 'output' } });
    const [never, second, first] = await Promise.all([failingAt(99), failingAt(2), failingAt(1)]);
    const calls = never.output.split(' ').length;
    assert.ok(calls >= 2 && calls <= 8);
    assert.deepEqual(never.values, [String(calls)]);
    assert.deepEqual([second.status, second.values, Number(second.output) > 0], [0, ['1'], true]);
    assert.deepEqual([first.status, first.exceptions.length, first.output], [1, 1, '']);
  });
}

test('the stopwatch profiler times a warm call, or the whole process if the call durations are unusable', async () => {
  using directory = scratch();
  const cases = {
    '3 2 0.5 0.25': [0.25, 4],
    '': [9, undefined],
    '1 x': [9, undefined],
    '1 10': [9, undefined],
  };
  for (const [text, expected] of Object.entries(cases)) {
    await writeFile(repeatVariable(directory.path).replace(/^\w+=/, ''), text);
    const stopwatch = callStopwatch();
    await stopwatch.collect(directory.path);
    const reading = stopwatch.reading(9e9);
    assert.deepEqual(reading.ok && [reading.value.seconds, reading.value.calls], expected);
  }
});
