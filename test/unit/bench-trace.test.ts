import assert from 'node:assert/strict';
import { test } from 'node:test';
import { durationAt, slowdownsOf, traceArrivals } from '../bench/traffic/trace-calls.ts';
import { readTrace } from '../bench/traffic/trace-file.ts';
import { prng } from '../model/simulation/prng.ts';

const TRACE = `function,trigger,ms_p0,ms_p50,ms_p100,calls_minute_9,calls_minute_10
f0,timer,0,10,1010,2,1
f1,http,5,5,5,0,3
`;

function read(text: string) {
  const functions = readTrace(Buffer.from(text));
  assert.ok(functions.ok, JSON.stringify(functions));
  return functions.value;
}

test('a trace reads the same as a spreadsheet saves it, and durations lie between its percentiles', () => {
  const functions = read(TRACE);
  assert.deepEqual(
    read(`\uFEFFTitle\r\n${TRACE.replaceAll(',', ';').replace('1010', '1.010,0')}`),
    functions,
  );
  const [timer] = functions;
  assert.deepEqual(
    [0, 0.25, 0.75, 1].map((share) => timer && durationAt(timer, share)),
    [0, 5, 510, 1010],
  );
});

test('a bad trace is refused with its line and column', () => {
  for (const [good, bad, error] of [
    ['ms_p0', 'fastest', /line 1: the header lacks ms_p0/],
    ['minute_10', 'minute_11', /calls_minute_11 does not follow/],
    ['http', 'cron', /line 3: the trigger "cron"/],
    ['f1', 'f0', /line 3: "f0" is also on line 2/],
    ['0,3', '0,', /line 3, column calls_minute_10: "" is not a number/],
    ['0,3', '0,-3', /negative/],
    ['0,3', '0,2.5', /not a whole number/],
    ['5,5,5', '5,4,5', /column ms_p50: 4 is below the previous percentile/],
  ] as const) {
    const functions = readTrace(Buffer.from(TRACE.replace(good, bad)));
    assert.match(functions.ok ? 'accepted' : functions.error, error);
  }
});

test('timers fire at the start of their period only if they fire together', () => {
  const momentsOf = (timers: 'together' | 'random', name: string, first = 0) =>
    traceArrivals(prng(1), read(TRACE), { first, minutes: 2 - first, timers }).flatMap((call) =>
      call.name === name ? call.atMs : [],
    );
  assert.deepEqual(momentsOf('together', 'trace-0'), [0, 30_000, 60_000]);
  assert.deepEqual(momentsOf('together', 'trace-0', 1), [0]);
  assert.ok(momentsOf('random', 'trace-0').every((atMs) => atMs % 30_000 > 0));
  assert.deepEqual(
    momentsOf('together', 'trace-1').map((atMs) => atMs > 60_000 && atMs < 120_000),
    [true, true, true],
  );
});

test("a function's slowdown is the geometric mean over its calls", () => {
  const calls = [
    ['f', 20],
    ['g', 30],
    ['f', 80],
  ] as const;
  const slowdowns = slowdownsOf(calls.map(([name, latencyMs]) => ({ name, latencyMs, durationMs: 10 })));
  assert.deepEqual(
    slowdowns.map((each) => each.toFixed(6)),
    ['4.000000', '3.000000'],
  );
});
