import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AnswerCache } from '../../../../../node/calls/gateway/child/answer-cache.ts';
import { RateCredits } from '../../../../../node/calls/gateway/child/rate-credits.ts';
import { RequestTally } from '../../../../../node/calls/gateway/child/reports.ts';
import { RateLimits, rateLimited } from '../../../../../node/calls/http/rate-limits.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

/** Creates `count` gateways that share one real rate limit of `5 * factor` requests per window. */
function gateways(count: number, factor = 100) {
  const clock = new FakeClock();
  const rates = new RateLimits({ rateLimit: 1 }, { clock });
  const asked: number[] = [];
  const all = Array.from(
    { length: count },
    () =>
      new RateCredits({
        clock,
        isAlone: () => count === 1,
        reserve: async (counter, wanted) => rates.reserve(counter, asked[asked.push(wanted) - 1] ?? 0),
      }),
  );
  const admit = async (index = 0, key = 'a') => {
    try {
      await all[index]?.count({ key, factor });
      return 'admitted';
    } catch (error) {
      return (error as { headers: Record<string, string> }).headers['retry-after'];
    }
  };
  return { clock, asked, admit, all };
}

test('refusals at different times of a window have one cause', () => {
  const [early, late] = [4000, 1000].map((leftMs) => rateLimited({ max: 5, leftMs }));
  assert.notEqual(early?.message, late?.message);
  assert.match(String(early?.cause), /rate limit exceeded/);
  assert.equal(early?.cause, late?.cause);
});

test('several gateways together admit exactly the rate limit in each window, with few daemon queries', async () => {
  const { clock, asked, admit } = gateways(4);
  for (let window = 0; window < 2; window++) {
    const outcomes = await Promise.all(Array.from({ length: 800 }, (_, index) => admit(index % 4)));
    assert.equal(outcomes.filter((each) => each === 'admitted').length, 500);
    clock.advance(5000);
  }
  assert.ok(asked.length < 250, `${asked.length} queries`);
});

test('a gateway refuses a caller over its limit by itself until the window ends, but not other callers', async () => {
  const { clock, asked, admit } = gateways(1);
  while ((await admit()) === 'admitted');
  const queries = asked.length;
  clock.advance(2000);
  assert.deepEqual([await admit(), asked.length, await admit(0, 'b')], ['3', queries, 'admitted']);
  clock.advance(3000);
  assert.equal(await admit(), 'admitted');
});

test("a node's only gateway starts a window's first call at once, and still admits exactly the limit", async () => {
  const { clock, admit, all } = gateways(1);
  const waits = (key: string, factor = 100) => all[0]?.count({ key, factor }) !== undefined;
  assert.deepEqual([waits('a'), waits('a'), waits('b', 1)], [false, true, true]);
  let admitted = 2;
  while ((await admit()) === 'admitted') admitted++;
  clock.advance(5000);
  assert.deepEqual([admitted, waits('a')], [500, true]);
  await settled();
  clock.advance(5000);
  assert.equal(waits('a'), false);
});

test('blocks of credits double while they are used up, and shrink to what a window has used', async () => {
  const { clock, asked, admit } = gateways(1, 100_000);
  for (let call = 0; call < 16 + 32 + 40; call++) await admit();
  clock.advance(5000);
  await admit();
  assert.deepEqual(asked, [16, 32, 64, 40]);
});

async function cache(leaseMs = 1000) {
  const clock = new FakeClock();
  const daemon = { value: 1, questions: 0 };
  const answers = new AnswerCache({ clock, askLease: async () => leaseMs });
  await answers.confirm();
  const ask = async () => {
    daemon.questions += 1;
    return daemon.value;
  };
  const get = (validMs = Number.POSITIVE_INFINITY, key = 'k') =>
    answers.get(
      key,
      ask,
      () => validMs,
      () => 'default',
    );
  return { clock, daemon, answers, get };
}

test('a gateway asks each question once, and again after an invalidation, even if a reply was in flight', async () => {
  const { daemon, answers, get } = await cache();
  assert.deepEqual([await Promise.all([get(), get()]), await get(), daemon.questions], [[1, 1], 1, 1]);
  daemon.value = 2;
  assert.equal(await get(1000, 'other'), 2);
  answers.invalidate();
  await answers.confirm();
  const inFlight = get();
  daemon.value = 3;
  answers.invalidate();
  await answers.confirm();
  assert.deepEqual([await inFlight, await get()], [2, 3]);
});

test('a gateway uses its cached answers only while it has a lease', async () => {
  const { clock, daemon, answers, get } = await cache();
  await get();
  daemon.value = 2;
  clock.advance(999);
  assert.equal(await get(), 1);
  clock.advance(1);
  assert.equal(await get(), 2);
  await answers.confirm();
  assert.equal(await get(), 1);
});

function leases() {
  const clock = new FakeClock();
  const requests: PromiseWithResolvers<number>[] = [];
  const askLease = () => (requests[requests.push(Promise.withResolvers()) - 1] ?? assert.fail()).promise;
  const answers = new AnswerCache({ clock, askLease });
  const reply = (validMs: number) => {
    requests.at(-1)?.resolve(validMs);
    return settled();
  };
  return { clock, requests, answers, reply, mustWait: () => answers.confirm() !== undefined };
}

test('a lease is requested only when it is used, one at a time, and ahead of its end without a wait', async () => {
  const { clock, requests, reply, mustWait } = leases();
  clock.advance(5000);
  assert.deepEqual([requests.length, mustWait(), mustWait(), requests.length], [0, true, true, 1]);
  await reply(1000);
  clock.advance(899);
  assert.deepEqual([mustWait(), requests.length], [false, 1]);
  clock.advance(1);
  assert.deepEqual([mustWait(), mustWait(), requests.length], [false, false, 2]);
  await reply(1000);
  clock.advance(60_000);
  assert.deepEqual([requests.length, clock.pending(), mustWait()], [2, [], true]);
});

test('a lease counts from its request, and a refusal or a failure ends the wait without one', async () => {
  const { clock, requests, answers, reply, mustWait } = leases();
  mustWait();
  clock.advance(900);
  await reply(1000);
  assert.equal(mustWait(), false);
  clock.advance(100);
  const refused = answers.confirm() ?? assert.fail();
  await reply(0);
  await refused;
  const failed = answers.confirm() ?? assert.fail();
  requests.at(-1)?.reject(new Error());
  await failed;
  assert.deepEqual([mustWait(), requests.length], [true, 4]);
});

test('an invalidation ends the lease, also one whose reply has only just arrived', async () => {
  const { answers, reply, mustWait } = leases();
  mustWait();
  const replied = reply(1000);
  answers.invalidate();
  await replied;
  assert.equal(mustWait(), true);
  await reply(1000);
  assert.equal(mustWait(), false);
  answers.invalidate();
  assert.equal(mustWait(), true);
});

test('an answer expires with its own lifetime, and refusals and failures are not cached', async () => {
  for (const [validMs, keptMs] of [
    [300, 300],
    [600_000, 600_000],
  ] as const) {
    const { clock, daemon, get } = await cache(2 * keptMs);
    await get(validMs);
    daemon.value = 2;
    clock.advance(keptMs - 1);
    assert.equal(await get(), 1);
    clock.advance(1);
    assert.equal(await get(), 2);
  }
  const { daemon, answers, get } = await cache();
  await assert.rejects(
    answers.get(
      'k',
      () => Promise.reject(new Error('failed')),
      () => 1000,
      () => 'default',
    ),
  );
  await get(0);
  await get(0);
  assert.equal(daemon.questions, 2);
});

test('a gateway reports each request once, grouped by its labels and duration', () => {
  const tally = new RequestTally();
  const served = { route: '/r', status: 200, seconds: 1, traceparent: null };
  for (const change of [{}, { seconds: 1.03125 }, { seconds: 2 }, { status: 500 }, { route: '/s' }])
    tally.add('GET', { ...served, ...change });
  tally.add('PUT', served);
  const groups = tally.take();
  assert.deepEqual(groups[0], { method: 'GET', route: '/r', status: 200, seconds: 1.015625, count: 2 });
  assert.deepEqual([groups.length, tally.take()], [5, []]);
});

test("a gateway reports each tenant's refusals separately", () => {
  const tally = new RequestTally();
  for (const tenant of 'aba')
    tally.add('GET', {
      route: '/r',
      status: 401,
      seconds: 1,
      traceparent: null,
      refusal: { tenant, reference: 'f', cause: 'c' },
    });
  assert.deepEqual(
    tally.take().map(({ refusal, count }) => [refusal?.tenant, count]),
    [
      ['a', 2],
      ['b', 1],
    ],
  );
});
