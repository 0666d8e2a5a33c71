import assert from 'node:assert/strict';
import { test } from 'node:test';
import { watchCredentials } from '../../../../../node/calls/entries/revocation.ts';
import { ApiError } from '../../../../../node/calls/http/errors.ts';
import { OpenResponses, RECHECK_MS } from '../../../../../node/calls/http/open-responses.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

function setUp(more = {}) {
  const clock = new FakeClock();
  const seen = { checks: 0, aborts: 0, errors: 0 };
  const responses = new OpenResponses({ ...more, clock, logger: { error: () => void seen.errors++ } });
  const watch = (isAllowed: boolean) =>
    responses.watch({
      abort: () => seen.aborts++,
      async isAllowed() {
        seen.checks++;
        return isAllowed;
      },
    });
  return { clock, seen, responses, watch };
}

test('the checks stop after the last response, and resume with the next', async () => {
  const { clock, seen, watch } = setUp();
  watch(true)();
  await clock.pass(RECHECK_MS);
  assert.deepEqual([clock.pending(), seen.checks], [[], 0]);
  watch(false);
  await clock.pass(RECHECK_MS);
  assert.deepEqual(seen, { checks: 1, aborts: 1, errors: 0 });
});

test('each response is checked once, and the event loop turns after every 64', async (t) => {
  const { clock, seen, responses, watch } = setUp();
  const turns: number[] = [];
  t.mock.method(clock, 'soon', (task: () => void) => {
    turns.push(seen.checks);
    task();
  });
  for (let count = 0; count < 192; count++) watch(true);
  await responses.check();
  assert.deepEqual([turns, seen], [[64, 128], { checks: 192, aborts: 0, errors: 0 }]);
});

test('a stream ends if its node is cut off, and outlives any other failure of the check', async () => {
  for (const [error, aborts, errors] of [
    [new ApiError('UNAVAILABLE', 'no master'), 1, 0],
    [new ApiError('INTERNAL', 'a fault'), 0, 1],
    [Object.assign(new Error('of a library'), { code: 'UNAVAILABLE' }), 0, 1],
  ] as const) {
    const { seen, responses } = setUp();
    const exchange = {
      status: 200,
      head: { headers: { authorization: 'Bearer a' } },
      client: {},
      abort: () => seen.aborts++,
    };
    const authenticator = { bearer: () => Promise.reject(error) };
    watchCredentials(
      ...([exchange, { responses, authenticator }] as unknown as Parameters<typeof watchCredentials>),
    );
    await responses.check();
    assert.deepEqual([seen.aborts, seen.errors], [aborts, errors], error.message);
  }
});

test('no response is checked until the preparation of the check has ended', async () => {
  const prepared = Promise.withResolvers<void>();
  const { clock, seen, watch } = setUp({ beforeCheck: () => prepared.promise });
  watch(false);
  await clock.pass(RECHECK_MS);
  assert.equal(seen.checks, 0);
  prepared.resolve();
  await clock.pass(1);
  assert.equal(seen.aborts, 1);
});
