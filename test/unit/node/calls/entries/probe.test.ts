import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  ASSETS_LIMIT_MS,
  BODY_LIMIT_MS,
  HEAD_LIMIT_MS,
  MAX_BODY_BYTES,
  type ProbeDependencies,
  probeServer,
  REPEAT_AFTER_MS,
} from '../../../../../node/calls/entries/urls/probe.ts';
import type { CallStream } from '../../../../../protocols/schema/call-stream.ts';
import { type ExecutedCall, NODE_LOST, STREAMED_VALUE } from '../../../../../protocols/schema/invocation.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { TASK } from '../../cluster/state/fixtures.ts';

type Log = Awaited<ReturnType<ProbeDependencies['invocations']['activity']['logs']>>['entries'];
/** Returns null if the call does not end. */
type Server = (stream: CallStream) => Answer<ExecutedCall> | null;

const STAGED: Task = { ...TASK, version: 2, createdAtMs: 100, staged: true, settings: { url: 'token' } };
const STEP_MS = 100;

const responding =
  (status: number, body = '', ends = true): Server =>
  (stream) => {
    stream.begin({ status, headers: [] });
    stream.write(Buffer.from(body));
    if (ends) stream.end();
    return ends ? succeed({ type: 'value', value: STREAMED_VALUE, durationMs: 1 }) : null;
  };

/** @param servers one for each request; the last one serves all later requests */
async function probe(servers: Server[], { task = STAGED, entries = [] as Log, isQueued = false } = {}) {
  const clock = new FakeClock(0);
  const seen = { calls: [] as { task: Task; stream: CallStream }[], cancels: 0, recorded: [] as unknown[] };
  const pending = probeServer(task, new AbortController().signal, {
    clock,
    random: { id: () => 'request' },
    urlOf: () => 'https://shop.example.org',
    invocations: {
      async invokeUncounted(called, { stream = assert.fail() }) {
        const server = servers[seen.calls.push({ task: called, stream }) - 1] ?? servers.at(-1);
        if (!isQueued) stream.attach({ onDrain() {}, onCancel: () => void seen.cancels++ });
        return server?.(stream) ?? new Promise(() => {});
      },
      activity: { logs: async () => ({ entries }) },
      outcomes: { recordCheck: (_id, problem) => void seen.recorded.push(problem) },
    },
  });
  for (;;) {
    const found = await Promise.race([pending, settled().then(() => null)]);
    if (found) return { ...found, ...seen, tookMs: clock.monotonicMs() };
    clock.advance(STEP_MS);
  }
}

test("the request is one GET / for the function's URL, and a redirect is an answer", async () => {
  const { calls, status, problem, recorded, cancels } = await probe([responding(302)]);
  assert.deepEqual(
    { status, problem, recorded, cancels },
    { status: 302, problem: null, recorded: [null], cancels: 0 },
  );
  assert.equal(calls.length, 1);
  const { stream, task } = calls[0] ?? assert.fail();
  assert.partialDeepStrictEqual(stream.request, { method: 'GET', target: '/', input: 'none' });
  assert.partialDeepStrictEqual(Object.fromEntries(stream.request?.headers ?? []), {
    Host: 'shop.example.org',
    'X-Forwarded-Proto': 'https',
    'X-Forwarded-Port': '443',
  });
  assert.equal(task.staged, undefined);
  const withoutUrl = await probe([responding(200)], { task: TASK });
  assert.equal(new Map(withoutUrl.calls[0]?.stream.request?.headers).get('Host'), 'localhost');
});

const sending =
  (status: number, headers: Record<string, string>, body = ''): Server =>
  (stream) => {
    stream.begin({ status, headers: Object.entries(headers) });
    stream.write(Buffer.from(body));
    stream.end();
    return succeed({ type: 'value', value: STREAMED_VALUE, durationMs: 1 });
  };
const HTML = { 'Content-Type': 'text/html' };

test('a redirect to a page that fails is no answer', async () => {
  const redirect = sending(302, { Location: '/login?next=/', 'Set-Cookie': 'a=1; Path=/' });
  const { calls, ...found } = await probe([redirect, responding(500, 'no table')]);
  const problem = 'GET / redirects to a page that returned 500';
  assert.partialDeepStrictEqual(found, { status: 302, problem, body: 'no table', recorded: [problem] });
  const { target, headers } = calls[1]?.stream.request ?? assert.fail();
  assert.equal(target, '/login?next=/');
  assert.equal(new Map(headers).get('Cookie'), 'a=1');
});

test('a script at the end of a long page is requested, and its absence leaves the server answering', async () => {
  const page = sending(200, HTML, `${' '.repeat(2 * MAX_BODY_BYTES)}<script src=a.js></script>`);
  const { calls, problem, flaw, recorded } = await probe([page, responding(404)]);
  assert.deepEqual({ problem, recorded }, { problem: null, recorded: [null] });
  assert.deepEqual(flaw?.addresses, ['/a.js (404)']);
  assert.equal(new Map(calls[1]?.stream.request?.headers).get('Accept'), '*/*');
});

test('the scripts of a page share one time limit', async () => {
  const page = sending(200, HTML, '<script src=a.js></script><script src=b.js></script>'.repeat(2));
  const { flaw, tookMs } = await probe([page, responding(200, '', false), () => null]);
  assert.equal(flaw, null);
  assert.ok(tookMs >= ASSETS_LIMIT_MS && tookMs < ASSETS_LIMIT_MS + BODY_LIMIT_MS, String(tookMs));
});

test('a stream that has begun is an answer, and is closed', async () => {
  assert.partialDeepStrictEqual(await probe([responding(200, 'data', false)]), {
    problem: null,
    cancels: 1,
    tookMs: 0,
  });
});

test('the body of a 5xx is read within limits of size and time', async () => {
  const large = await probe([responding(500, 'x'.repeat(2 * MAX_BODY_BYTES), false)]);
  assert.equal(large.body.length, MAX_BODY_BYTES);
  assert.ok(large.tookMs < BODY_LIMIT_MS);
  assert.partialDeepStrictEqual(await probe([responding(500, 'slow', false)]), {
    body: 'slow',
    cancels: 1,
    recorded: ['GET / returned 500'],
  });
});

test('only a server that is not ready is asked again, for a while', async () => {
  assert.equal((await probe([responding(503), responding(502), responding(200)])).status, 200);
  assert.equal((await probe([responding(503)])).calls.length, 1 + REPEAT_AFTER_MS.length);
  assert.equal((await probe([responding(500)])).calls.length, 1);
});

test('silence and a broken connection are no answers', async () => {
  const silent = await probe([() => null]);
  assert.partialDeepStrictEqual(silent, { status: null, wasSent: true, cancels: 1 });
  assert.ok(silent.problem !== null && silent.tookMs >= HEAD_LIMIT_MS);
  assert.match((await probe([() => succeed(NODE_LOST)])).problem ?? '', /failed: the connection/);
});

test("a request that was refused or stayed in the queue does not count against the server's health", async () => {
  const refused = await probe([() => fail({ code: 'QUEUE_FULL', message: 'full' })]);
  const queued = await probe([() => null], { isQueued: true });
  for (const { wasSent, recorded } of [refused, queued])
    assert.deepEqual({ wasSent, recorded }, { wasSent: false, recorded: [] });
});

test('the output is that of this version since its deploy began, or else that of the request', async () => {
  const own = { atMs: 100, version: 2, requestId: null, stream: 'stderr', text: 'own' } as const;
  const others: Log = [
    { ...own, atMs: 99, text: 'an earlier attempt' },
    { ...own, version: 1, text: 'the previous version' },
    { ...own, requestId: 'worker', text: 'a worker' },
    { ...own, requestId: 'request', stream: 'error', text: 'the status' },
    { ...own, requestId: 'request', text: 'linked' },
  ];
  assert.equal((await probe([responding(500)], { entries: [...others, own] })).output, 'own');
  assert.equal((await probe([responding(500)], { entries: others })).output, 'linked');
});

test('a server that does not implement GET has answered', async () => {
  assert.partialDeepStrictEqual(await probe([responding(501)]), { status: 501, problem: null });
});

test('a page is flawed if its server has logged a stack trace', async () => {
  const logging = (text: string) =>
    probe([sending(200, HTML)], {
      entries: [{ atMs: 100, version: 2, requestId: null, stream: 'stderr', text }],
    });
  for (const text of [
    'SqliteError: no table\n    at a.js',
    'Traceback (most recent call last):',
    'goroutine 7 [running]:',
  ]) {
    const { flaw, output, problem } = await logging(text);
    assert.match(String(flaw?.summary), /logged an error/, text);
    assert.deepEqual({ output, problem }, { output: text, problem: null });
  }
  assert.partialDeepStrictEqual(await logging('Error pages loaded\nready at 80'), { flaw: null, output: '' });
});
