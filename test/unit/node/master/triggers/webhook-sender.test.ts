import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { test } from 'node:test';
import type { PostFailure } from '../../../../../node/base/net/http-client.ts';
import { BACKLOG, type Post, WebhookSender } from '../../../../../node/master/triggers/webhook-sender.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { webhookOf } from '../../../../support/builders/entities.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { assignment, finish, spec, stateWithTask } from '../../cluster/state/fixtures.ts';

const SECRET = Uint8Array.of(1, 2, 3);

interface Sent {
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

function setUp(response: Partial<PostFailure> = {}) {
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  const sent: Sent[] = [];
  const state = {
    answer: null as string | null,
    mayCommit: true,
    hasKey: true,
    secrets: [{ name: 'SIGNING', value: SECRET }],
    concurrent: 0,
    maxConcurrent: 0,
  };
  const post: Post = async (url, headers, body) => {
    sent.push({ url, headers, body });
    state.maxConcurrent = Math.max(state.maxConcurrent, ++state.concurrent);
    await settled();
    state.concurrent -= 1;
    return state.answer === null ? succeed(undefined) : fail({ message: state.answer, ...response });
  };
  const newMaster = () => {
    const webhookSender = new WebhookSender({
      history: { run: async (id) => stateStore.run(id) },
      stateStore,
      clock,
      logger: silentLogger,
      random: { next: () => 1, id: () => 'id' },
      secretService: {
        open: (owner) =>
          state.hasKey && owner === 'webhook id-of-ci'
            ? succeed(state.secrets)
            : fail({ code: 'NO_KEY', message: 'no key yet' }),
      },
      post,
      eventOf: (run) => `event of ${run.spec.id}`,
      propose: async (command) =>
        state.mayCommit ? succeed(apply(command)) : fail({ code: 'NOT_LEADER', leader: null } as const),
    });
    webhookSender.start();
    return webhookSender;
  };
  apply({ type: 'webhook-put', webhook: webhookOf('ci') });
  const end = (id: string) => {
    apply({ type: 'run-create', spec: spec(id), assignment: assignment() });
    apply({ ...finish(id), atMs: clock.nowMs() });
  };
  const pass = async (ms: number) => {
    // The sender ticks each second, but skips a webhook whose previous batch is still in progress.
    for (const part of [ms - 1000, 1000]) {
      clock.advance(part);
      for (let turn = 0; turn < 40; turn++) await settled();
    }
  };
  const pendingCount = () => stateStore.webhooks.all()[0]?.pending.length;
  const deliveredIds = () => sent.map(({ headers }) => headers['webhook-id']);
  return { stateStore, apply, clock, sent, state, newMaster, end, pass, pendingCount, deliveredIds };
}

test('a finished run is delivered once, with a Standard Webhooks signature', async () => {
  const { newMaster, end, pass, sent, pendingCount, clock } = setUp();
  newMaster();
  end('a');
  await pass(1000);
  await pass(10_000);
  assert.equal(sent.length, 1);
  const [{ url, headers, body } = { url: '', headers: {}, body: '' }] = sent;
  assert.deepEqual([url, body, pendingCount()], ['https://example.com/hook', 'event of a', 0]);
  const timestamp = headers['webhook-timestamp'];
  assert.ok(Math.abs(Number(timestamp) * 1000 - clock.nowMs()) < 60_000);
  const expected = createHmac('sha256', SECRET).update(`a.${timestamp}.event of a`).digest('base64');
  assert.equal(headers['webhook-signature'], `v1,${expected}`);
});

test('a failed delivery is retried with backoff for a day, and then dropped with the reason', async () => {
  const { newMaster, end, pass, state, deliveredIds, stateStore } = setUp();
  const master = newMaster();
  state.answer = 'it answered 500';
  end('a');
  await pass(1000);
  assert.equal(master.lastErrorOf('id-of-ci'), 'it answered 500');
  await pass(4000);
  assert.equal(deliveredIds().length, 1);
  await pass(1000);
  assert.equal(deliveredIds().length, 2);
  for (let hour = 0; hour < 26; hour++) await pass(3_600_000);
  assert.ok(deliveredIds().length < 45, String(deliveredIds().length));
  const [webhook] = stateStore.webhooks.all();
  assert.deepEqual([webhook?.pending, webhook?.lastGivenUp?.reason], [[], 'it answered 500']);
});

test('a failing webhook event does not block other events, and at most eight are sent at once', async () => {
  const { newMaster, end, pass, state, deliveredIds, pendingCount } = setUp();
  newMaster();
  state.answer = 'it answered 500';
  end('bad');
  await pass(1000);
  state.answer = null;
  for (let run = 0; run < 20; run++) end(`r${run}`);
  await pass(1000);
  assert.deepEqual([deliveredIds().length, pendingCount(), state.maxConcurrent], [21, 1, 8]);
  await pass(10_000);
  assert.equal(pendingCount(), 0);
});

test('a new master repeats a delivery that its predecessor could not commit', async () => {
  const { newMaster, end, pass, state, deliveredIds, pendingCount } = setUp();
  const first = newMaster();
  end('a');
  state.mayCommit = false;
  await pass(1000);
  first.stop();
  state.mayCommit = true;
  await pass(5000);
  assert.deepEqual([deliveredIds(), pendingCount()], [['a'], 1]);
  newMaster();
  await pass(1000);
  assert.deepEqual([deliveredIds(), pendingCount()], [['a', 'a'], 0]);
});

test('no event is sent without the signing key, and the event of an expired run is dropped', async () => {
  const { newMaster, end, pass, state, deliveredIds, pendingCount, apply, clock, stateStore } = setUp();
  const master = newMaster();
  state.hasKey = false;
  end('a');
  await pass(1000);
  assert.deepEqual([deliveredIds(), pendingCount(), master.lastErrorOf('id-of-ci')], [[], 1, 'no key yet']);
  apply({ type: 'runs-forget', endedBeforeMs: clock.nowMs(), keep: 0 });
  await pass(10_000);
  assert.deepEqual([deliveredIds(), pendingCount()], [[], 0]);
  assert.match(stateStore.webhooks.all()[0]?.lastGivenUp?.reason ?? '', /expired/);
});

test('a webhook that is deleted during a backlog gets no further requests', async () => {
  const { newMaster, end, pass, sent, apply, clock } = setUp();
  newMaster();
  for (let run = 0; run < 40; run++) end(`r${run}`);
  clock.advance(1000);
  await settled();
  const before = sent.length;
  assert.ok(before > 0 && before < 40);
  apply({ type: 'webhook-delete', id: 'id-of-ci' });
  await pass(5000);
  assert.equal(sent.length, before);
});

test('a 410 response disables a webhook, also under the next master', async () => {
  const { newMaster, end, pass, state, sent, pendingCount } = setUp({ status: 410 });
  const first = newMaster();
  state.answer = 'it answered 410';
  for (let run = 0; run < 20; run++) end(`r${run}`);
  await pass(1000);
  first.stop();
  const next = newMaster();
  end('later');
  await pass(60_000);
  assert.deepEqual([sent.length, pendingCount()], [8, 0]);
  assert.match(next.lastErrorOf('id-of-ci') ?? '', /disabled .* 410/);
});

for (const [response, pauseMs] of [
  [{ status: 503, retryAfterMs: 120_000 }, 120_000],
  [{ status: 429 }, 5000],
] as const)
  test(`the response ${JSON.stringify(response)} pauses all events of a webhook`, async () => {
    const { newMaster, end, pass, state, sent, pendingCount } = setUp(response);
    newMaster();
    state.answer = 'busy';
    for (let run = 0; run < 20; run++) end(`r${run}`);
    await pass(1000);
    state.answer = null;
    await pass(pauseMs - 1000);
    assert.deepEqual([sent.length, pendingCount()], [8, 20]);
    await pass(2000);
    assert.deepEqual([sent.length, pendingCount()], [28, 0]);
  });

test('a failed delivery is retried after 5, 10 and 20 s, and a success clears the error', async () => {
  const { newMaster, end, pass, state, sent } = setUp();
  const master = newMaster();
  state.answer = 'it answered 500';
  end('a');
  for (let second = 0; second < 37; second++) {
    if (sent.length === 3) state.answer = null;
    await pass(1000);
  }
  const times = sent.map(({ headers }) => Number(headers['webhook-timestamp']));
  assert.deepEqual(
    times.map((time) => time - (times[0] ?? 0)),
    [0, 5, 15, 35],
  );
  assert.equal(master.lastErrorOf('id-of-ci'), null);
});

test("an event carries its run's trace, and a stopped sender starts no further request", async () => {
  const { newMaster, end, pass, sent, apply, clock } = setUp();
  const master = newMaster();
  const traceparent = `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`;
  apply({ type: 'run-create', spec: spec('traced', { traceparent }), assignment: assignment() });
  apply(finish('traced'));
  for (let run = 0; run < 20; run++) end(`r${run}`);
  clock.advance(1000);
  await settled();
  master.stop();
  await pass(5000);
  assert.deepEqual(
    sent.map(({ headers }) => headers.traceparent),
    [traceparent, ...Array(7)],
  );
  assert.deepEqual(clock.pending(), []);
});

test('a request goes to the sealed address, if the webhook has one', async () => {
  const { newMaster, end, pass, sent, state } = setUp();
  state.secrets.push({ name: 'ADDRESS', value: Buffer.from('https://example.com/KEY') });
  newMaster();
  end('a');
  await pass(1000);
  assert.equal(sent[0]?.url, 'https://example.com/KEY');
});

const MESSAGE = { headers: {}, body: '{}' };

for (const [url, pauseMs] of [
  ['https://discord.com/api/webhooks/1/key', 1900],
  ['https://discord.com/api/v6/webhooks/1/key/slack', 1900],
  ['https://discord.com/api/v10/webhooks/1/key', 1_900_000],
  ['https://example.com/hook', 1_900_000],
] as const)
  test(`"Retry-After: 1900" from ${url} is a pause of ${pauseMs} ms`, async () => {
    const { newMaster, state, clock } = setUp({ status: 429, retryAfterMs: 1_900_000 });
    const sender = newMaster();
    const notify = () => sender.notify({ ...webhookOf('ci'), url }, 'id', MESSAGE);
    state.answer = 'it answered 429';
    await notify();
    state.answer = null;
    clock.advance(pauseMs - 1);
    assert.equal(await notify(), 'failed');
    clock.advance(1);
    assert.equal(await notify(), 'delivered');
  });

test('only a 4xx status refuses a message', async () => {
  for (const [status, delivery] of [
    [403, 'refused'],
    [500, 'failed'],
    [302, 'failed'],
  ] as const) {
    const { newMaster, state } = setUp({ status });
    state.answer = `it answered ${status}`;
    assert.equal(await newMaster().notify(webhookOf('ci'), 'id', MESSAGE), delivery);
  }
});

test('the events of a paused webhook are dropped after a day, without a request for each', async () => {
  const { newMaster, state, end, pass, sent, pendingCount, clock } = setUp({ retryAfterMs: 86_400_000 });
  for (let at = 0; at < 20; at++) end(`r${at}`);
  clock.advance(23 * 3_600_000);
  state.answer = 'it answered 429';
  newMaster();
  await pass(1000);
  const asked = sent.length;
  assert.equal(pendingCount(), 20);
  await pass(3_600_000 + 2000);
  assert.equal(pendingCount(), 0);
  assert.equal(sent.length, asked);
});

test('a backlog beyond the limit loses its old events, but not those of a recent burst', async () => {
  const { newMaster, stateStore, state, end, pass, pendingCount, clock } = setUp({
    retryAfterMs: 86_400_000,
  });
  end('first');
  state.answer = 'it answered 429';
  newMaster();
  await pass(1000);
  const pending = Array.from({ length: BACKLOG.events + 9 }, (_, at) => [`r${at}`, clock.nowMs()] as const);
  for (const [runId, endedAtMs] of pending)
    (stateStore.webhooks.pendingOf('id-of-ci') as Map<string, number>).set(runId, endedAtMs);
  await pass(BACKLOG.graceMs - 5000);
  assert.equal(pendingCount(), BACKLOG.events + 10);
  await pass(7000);
  assert.ok(Math.abs((pendingCount() ?? 0) - BACKLOG.events) < 8);
});
