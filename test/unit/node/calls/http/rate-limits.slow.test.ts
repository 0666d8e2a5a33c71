import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { fail } from '../../../../../protocols/schema/outcome.ts';
import { nobodyTrusted, other, type Reply, type Rest, startRest } from '../../api/rest/harness.ts';
import { StubNode } from '../../api/rest/stub-node.ts';

/** This allows five requests per five-second window, which a test easily exceeds. */
const FEW = { rateLimit: 1 };
const LIMIT = 5;

async function statuses(rest: Rest, times: number, headers = {}, path = '/tasks'): Promise<number[]> {
  const replies: Reply[] = [];
  for (let time = 0; time < times; time += 1) replies.push(await rest.call('GET', path, undefined, headers));
  return replies.map(({ status }) => status);
}
const times = (count: number, status: number) => Array<number>(count).fill(status);

describe('rate limits', () => {
  test('a flood with one token gets 429 with Retry-After and does not affect other tokens', async () => {
    await using rest = await startRest(FEW, new StubNode(), { trusts: nobodyTrusted });
    const greedy = rest.stub.addToken('a'.repeat(32), 'read');
    const modest = rest.stub.addToken('b'.repeat(32), 'read');
    assert.deepEqual(await statuses(rest, LIMIT + 3, greedy), [...times(LIMIT, 200), ...times(3, 429)]);
    const refused = await rest.call('GET', '/tasks', undefined, greedy);
    assert.equal(refused.json.code, 'RATE_LIMITED', 'distinct from a full queue');
    const wait = Number(refused.headers['retry-after']);
    assert.ok(wait >= 1 && wait <= 5, String(wait));
    assert.deepEqual(await statuses(rest, LIMIT, modest), times(LIMIT, 200));
  });

  test('a caller over its limit can still reach the monitoring routes', async () => {
    await using rest = await startRest(FEW, new StubNode(), { trusts: nobodyTrusted });
    const greedy = rest.stub.addToken('a'.repeat(32), 'read');
    await statuses(rest, LIMIT + 1, greedy);
    assert.deepEqual(await statuses(rest, LIMIT, greedy, '/healthz'), times(LIMIT, 200));
    assert.equal((await rest.call('GET', '/healthz', undefined, greedy)).status, 429, 'which is counted too');
  });

  test("an anonymous flood through a proxy does not make the proxy's health checks fail", async () => {
    await using rest = await startRest(FEW, new StubNode(), { trusts: nobodyTrusted });
    assert.deepEqual(await statuses(rest, 3 * LIMIT, {}, '/healthz'), times(3 * LIMIT, 200));
    const wrong = { authorization: `Bearer ${'x'.repeat(20)}` };
    assert.deepEqual(
      (await statuses(rest, LIMIT + 1, wrong, '/healthz')).at(-1),
      429,
      'an invalid token is still counted',
    );
    assert.deepEqual(await statuses(rest, 1, {}, '/healthz'), [200]);
    assert.deepEqual((await statuses(rest, LIMIT + 1, {}, '/openapi.json')).at(-1), 429);
  });

  test('anonymous requests and invalid tokens are counted by address and do not block valid tokens', async () => {
    await using rest = await startRest(FEW, new StubNode(), { trusts: nobodyTrusted });
    const guess = (index: number) => ({ authorization: `Bearer ${'x'.repeat(20)}${index}` });
    const received: number[] = [];
    for (let index = 0; index < LIMIT + 2; index += 1)
      received.push((await rest.call('GET', '/tasks', undefined, guess(index))).status);
    assert.deepEqual(
      received,
      [...times(LIMIT, 401), 429, 429],
      'varying the token does not evade the limit',
    );
    assert.deepEqual(await statuses(rest, 1), [429]);
    const right = rest.stub.addToken('a'.repeat(32), 'read');
    assert.deepEqual(await statuses(rest, LIMIT, right), times(LIMIT, 200), 'from the same address');
  });

  test('an unknown token counts once against the rate limit, before the node waits for the token to replicate', async () => {
    await using rest = await startRest(FEW, new StubNode(), { trusts: nobodyTrusted });
    let waited = 0;
    rest.stub.bearer = async (_token, mayWait) => {
      await mayWait();
      waited += 1;
      return fail('UNKNOWN_TOKEN');
    };
    const guess = { authorization: `Bearer ${'x'.repeat(20)}` };
    assert.deepEqual(await statuses(rest, LIMIT + 2, guess), [...times(LIMIT, 401), 429, 429]);
    assert.equal(waited, LIMIT);
  });

  test('a token that cannot be verified yet is not reported as invalid', async () => {
    await using rest = await startRest(FEW, new StubNode(), { trusts: nobodyTrusted });
    rest.stub.authenticator.set('new', fail('UNDECIDED'));
    const reply = await rest.call('GET', '/tasks', undefined, { authorization: 'Bearer new' });
    assert.deepEqual([reply.status, reply.headers['retry-after']], [503, '1']);
  });

  test('requests for unknown paths count against the rate limit', async () => {
    await using rest = await startRest(FEW, new StubNode(), { trusts: nobodyTrusted });
    const token = rest.stub.addToken('a'.repeat(32), 'read');
    assert.deepEqual(await statuses(rest, LIMIT + 1, token, '/nowhere'), [...times(LIMIT, 404), 429]);
  });

  test('requests with malformed paths or overlong ids are authenticated, rate-limited and counted in the metrics', async () => {
    await using rest = await startRest(FEW, new StubNode(), { trusts: nobodyTrusted });
    const tokens = ['a', 'b', 'c'].map((letter) => rest.stub.addToken(letter.repeat(32), 'read'));
    for (const [path, index, status] of [
      ['/tasks/%zz', 0, 400],
      [`/tasks/${'x'.repeat(600)}`, 1, 404],
    ] as const) {
      assert.equal((await rest.call('GET', path)).status, 401);
      assert.deepEqual(await statuses(rest, LIMIT + 1, tokens[index], path), [...times(LIMIT, status), 429]);
    }
    const { text } = await rest.call('GET', '/metrics', undefined, tokens[2]);
    assert.match(text, /request_duration_seconds_count\{method="GET",route="unknown",status="400"\} 5/);
  });

  test('trusted local users are exempt from the rate limit, and a null limit exempts everyone', async () => {
    await using rest = await startRest(FEW);
    assert.deepEqual(await statuses(rest, 3 * LIMIT), times(3 * LIMIT, 200));
    await using free = await startRest({ rateLimit: null }, new StubNode(), { trusts: nobodyTrusted });
    const token = free.stub.addToken('a'.repeat(32), 'read');
    assert.deepEqual(await statuses(free, 3 * LIMIT, token), times(3 * LIMIT, 200));
  });
});

test('the rate limit can be changed while the server runs', async () => {
  await using rest = await startRest({ rateLimit: null }, new StubNode(), { trusts: nobodyTrusted });
  const token = rest.stub.addToken('a'.repeat(32), 'read');
  rest.server.limitRate(FEW.rateLimit);
  assert.deepEqual(await statuses(rest, LIMIT + 1, token), [...times(LIMIT, 200), 429]);
  rest.server.limitRate(null);
  assert.deepEqual(await statuses(rest, 1, token), [200]);
});

describe('rate limits of forwarded requests', () => {
  test("a forwarded request counts against the caller's rate limit on the first node, and not again on the master", async () => {
    await using master = await startRest(FEW);
    const stub = new StubNode();
    await using node = await startRest({ rateLimit: null }, stub, { trusts: nobodyTrusted });
    stub.authorityNow = other(master);
    const token = master.stub.addToken('a'.repeat(32), 'read');
    stub.addToken('a'.repeat(32), 'read');
    assert.deepEqual(await statuses(node, 2 * LIMIT, token), times(2 * LIMIT, 200));
  });

  test('a flooding member is eventually refused, whichever tokens it forwards', async () => {
    await using master = await startRest(FEW);
    const stub = new StubNode();
    await using node = await startRest({ rateLimit: null }, stub, { trusts: nobodyTrusted });
    stub.authorityNow = other(master);
    const received: number[] = [];
    for (let index = 0; index < 20 * LIMIT + 2; index += 1) {
      const token = `${'a'.repeat(20)}${index}`;
      const headers = stub.addToken(token, 'read');
      master.stub.addToken(token, 'read');
      received.push((await node.call('GET', '/tasks', undefined, headers)).status);
    }
    assert.deepEqual(received, [...times(20 * LIMIT, 200), 429, 429]);
  });
});
