/** Behaviour of the runtimes that relies on private parts of their interpreters. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { numbered, run } from './harness.ts';

const FAILS_OTHER_CALLS = { setTimeout: false, setImmediate: false, setInterval: true };

for (const [timer, failsOthers] of Object.entries(FAILS_OTHER_CALLS))
  test(`an uncaught error in ${timer} ${failsOthers ? 'fails' : 'spares'} a concurrent call`, async () => {
    // Without the idle interval, the first call could fail as unsettled before the second arrives.
    const source = `let finishFirst;
      setInterval(() => {}, 1000);
      exports.handler = (event) => new Promise((resolve) => {
        if (event === 0) finishFirst = resolve;
        else ${timer}(() => {
          if (finishFirst === null) return;
          setImmediate(finishFirst, 7);
          finishFirst = null;
          throw new RangeError();
        });
      });`;
    const options = { events: numbered(2), concurrency: 2, environment: { FSCHED_CONCURRENCY: '2' } };
    const { values, exceptions } = await run({ 'app.js': source }, options);
    assert.deepEqual(
      [...values, ...exceptions.map(({ type }) => type)],
      [failsOthers ? 'RangeError' : '7', 'RangeError'],
    );
  });

test('the Python runtime runs exit functions without waiting for leftover threads', async () => {
  const source = `import atexit, concurrent.futures, threading
def handler(event, context):
    atexit.register(print, 'exited')
    concurrent.futures.ThreadPoolExecutor().submit(threading.Event().wait)
`;
  const { stdout, status } = await run({ 'app.py': source });
  assert.deepEqual([stdout, status], ['exited\n', 0]);
});
