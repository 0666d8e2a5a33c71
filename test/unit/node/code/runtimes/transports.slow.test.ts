/**
 * A handler behaves the same in a single-use process as in a resident (long-lived) process whose input ends after one
 * call.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { run } from './harness.ts';

/** Code that precedes each handler. It writes to ./output only if the process exits normally. */
const PRELUDES = {
  'app.py': 'import os, sys\nout = open("output", "w")\nout.write("exited")\n',
  'app.js': 'process.on("exit", () => require("fs").writeFileSync("output", "exited"));\n',
};

type Case = readonly [source: string, result: string | undefined, status: number];

const CASES: Record<keyof typeof PRELUDES, readonly Case[]> = {
  'app.py': [
    ['first = sys.stdin.read()\ndef handler(e): return first + os.environ["TRACEPARENT"]', '"trace"', 0],
    ['def handler(e): return os.fork() and os.wait()[1]', '0', 0],
    ['def handler(e): 1 / 0', 'ZeroDivisionError', 1],
    ['def handler(e): sys.exit(3)', 'SystemExit', 1],
    ['def handler(e): out.close(); os._exit(3)', undefined, 3],
    ['import absent', 'Runtime.ImportModuleError', 1],
  ],
  'app.js': [
    [
      'const first = require("fs").readFileSync(0); exports.handler = () => first + process.env.TRACEPARENT',
      '"trace"',
      0,
    ],
    ['setInterval(() => {}, 10); exports.handler = () => new Promise((r) => setTimeout(r, 50, 1))', '1', 0],
    ['exports.handler = () => new Promise(() => {})', 'Runtime.UnsettledPromise', 1],
    [
      'setInterval(() => {}, 10); exports.handler = () => new Promise(() => setTimeout(() => null.x))',
      'TypeError',
      1,
    ],
    ['exports.handler = () => process.exit(0)', 'Runtime.ExitError', 1],
    ['exports.handler = () => process.exit(3)', 'Runtime.ExitError', 3],
    ['process.exit(3)', 'Runtime.ExitError', 3],
    ['setInterval(() => {}, 10); throw new RangeError()', 'RangeError', 1],
    ['Promise.reject(new RangeError()); exports.handler = () => 1', 'Runtime.UnhandledPromiseRejection', 1],
  ],
};

for (const file of ['app.py', 'app.js'] as const)
  for (const [source, result, status] of CASES[file])
    test(`single-use and resident processes agree on ${file}: ${source.replaceAll('\n', '; ')}`, async () => {
      for (const isResident of [false, true]) {
        const seen = await run({ [file]: PRELUDES[file] + source }, { isResident });
        assert.deepEqual(
          [seen.values[0] ?? seen.exceptions[0]?.type, seen.status, seen.output, seen.stderr],
          [result, status, 'exited', ''],
        );
      }
    });

test('the Python runtime finishes a call that is running on a thread when its input ends', async () => {
  const { values, status } = await run(
    { 'app.py': 'import time\ndef handler(e): return time.sleep(0.1)' },
    { environment: { FSCHED_CONCURRENCY: '2' } },
  );
  assert.deepEqual([values, status], [['null'], 0]);
});

test('the Python runtime finishes writing a response when its input ends', async () => {
  const source = `import os, time
write = os.write
os.write = lambda *args: time.sleep(0.1) or write(*args)
def handler(e): return 1`;
  const { values } = await run({ 'app.py': source }, { environment: { FSCHED_CONCURRENCY: '2' } });
  assert.deepEqual(values, ['1']);
});

test('the Python runtime serves a retry that overtakes the thread of the previous attempt', async () => {
  // Threads stall after each frame, and for longer when they start.
  const source = `import os, threading, time
write, run = os.write, threading.Thread.run
os.write = lambda *args: (write(*args), time.sleep(0.2))[0]
threading.Thread.run = lambda self: time.sleep(0.4) or run(self)
def handler(event, context): return event`;
  const { values, exceptions } = await run(
    { 'app.py': source },
    { events: ['1', '2'], callId: 'run', environment: { FSCHED_CONCURRENCY: '2' } },
  );
  assert.deepEqual([values, exceptions], [['1', '2'], []]);
});
