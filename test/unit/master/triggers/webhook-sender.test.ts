import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { test } from 'node:test';
import { type Post, WebhookSender } from '../../../../node/master/triggers/webhook-sender.ts';
import type { PostFailure } from '../../../../node/net/http-post.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { webhookOf } from '../../../builders/nouns.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import { assignment, finish, spec, stateWithTask } from '../../state/fixtures.ts';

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
  const state = { answer: null as string | null, mayCommit: true, hasKey: true, together: 0, most: 0 };
  const post: Post = async (url, headers, body) => {
    sent.push({ url, headers, body });
    state.most = Math.max(state.most, ++state.together);
    await settled();
    state.together -= 1;
    return state.answer === null ? succeed(undefined) : fail({ message: state.answer, ...response });
  };
  const newMaster = () => {
    const webhookSender = new WebhookSender({
      history: { run: async (id) => stateStore.run(id) },
      stateStore,
      clock,
      logger: silentLogger,
      random: { next: () => 1, id: () => 'id' },
      vault: {
        open: (owner) =>
          state.hasKey && owner === 'webhook id-of-ci'
            ? succeed([{ name: 'SIGNING', value: SECRET }])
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
  const left = () => stateStore.webhooks.all()[0]?.pending.length;
  const told = () => sent.map(({ headers }) => headers['webhook-id']);
  return { stateStore, apply, clock, sent, state, newMaster, end, pass, left, told };
}

test('a finished run is delivered once, with a Standard Webhooks signature', async () => {
  const { newMaster, end, pass, sent, left, clock } = setUp();
  newMaster();
  end('a');
  await pass(1000);
  await pass(10_000);
  assert.equal(sent.length, 1);
  const [{ url, headers, body } = { url: '', headers: {}, body: '' }] = sent;
  assert.deepEqual([url, body, left()], ['https://example.com/hook', 'event of a', 0]);
  const timestamp = headers['webhook-timestamp'];
  assert.ok(Math.abs(Number(timestamp) * 1000 - clock.nowMs()) < 60_000);
  const expected = createHmac('sha256', SECRET).update(`a.${timestamp}.event of a`).digest('base64');
  assert.equal(headers['webhook-signature'], `v1,${expected}`);
});

test('a failed delivery is retried with backoff for a day, and then dropped with the reason', async () => {
  const { newMaster, end, pass, state, told, stateStore } = setUp();
  const master = newMaster();
  state.answer = 'it answered 500';
  end('a');
  await pass(1000);
  assert.equal(master.troubleOf('id-of-ci'), 'it answered 500');
  await pass(4000);
  assert.equal(told().length, 1);
  await pass(1000);
  assert.equal(told().length, 2);
  for (let hour = 0; hour < 26; hour++) await pass(3_600_000);
  assert.ok(told().length < 45, String(told().length));
  const [webhook] = stateStore.webhooks.all();
  assert.deepEqual([webhook?.pending, webhook?.lastGivenUp?.reason], [[], 'it answered 500']);
});

test('a failing event does not block others, and at most eight are delivered at once', async () => {
  const { newMaster, end, pass, state, told, left } = setUp();
  newMaster();
  state.answer = 'it answered 500';
  end('bad');
  await pass(1000);
  state.answer = null;
  for (let run = 0; run < 20; run++) end(`r${run}`);
  await pass(1000);
  assert.deepEqual([told().length, left(), state.most], [21, 1, 8]);
  await pass(10_000);
  assert.equal(left(), 0);
});

test('a new master repeats a delivery that its predecessor could not commit', async () => {
  const { newMaster, end, pass, state, told, left } = setUp();
  const first = newMaster();
  end('a');
  state.mayCommit = false;
  await pass(1000);
  first.stop();
  state.mayCommit = true;
  await pass(5000);
  assert.deepEqual([told(), left()], [['a'], 1]);
  newMaster();
  await pass(1000);
  assert.deepEqual([told(), left()], [['a', 'a'], 0]);
});

test('no event is sent without the signing key, and the event of an expired run is dropped', async () => {
  const { newMaster, end, pass, state, told, left, apply, clock, stateStore } = setUp();
  const master = newMaster();
  state.hasKey = false;
  end('a');
  await pass(1000);
  assert.deepEqual([told(), left(), master.troubleOf('id-of-ci')], [[], 1, 'no key yet']);
  apply({ type: 'runs-forget', endedBeforeMs: clock.nowMs(), keep: 0 });
  await pass(10_000);
  assert.deepEqual([told(), left()], [[], 0]);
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

test('410 disables a webhook, also under the next master', async () => {
  const { newMaster, end, pass, state, sent, left } = setUp({ status: 410 });
  const first = newMaster();
  state.answer = 'it answered 410';
  for (let run = 0; run < 20; run++) end(`r${run}`);
  await pass(1000);
  first.stop();
  const next = newMaster();
  end('later');
  await pass(60_000);
  assert.deepEqual([sent.length, left()], [8, 0]);
  assert.match(next.troubleOf('id-of-ci') ?? '', /disabled .* 410/);
});

for (const [response, pauseMs] of [
  [{ status: 503, retryAfterMs: 120_000 }, 120_000],
  [{ status: 429 }, 5000],
] as const)
  test(`${JSON.stringify(response)} pauses all events of a webhook`, async () => {
    const { newMaster, end, pass, state, sent, left } = setUp(response);
    newMaster();
    state.answer = 'busy';
    for (let run = 0; run < 20; run++) end(`r${run}`);
    await pass(1000);
    state.answer = null;
    await pass(pauseMs - 1000);
    assert.deepEqual([sent.length, left()], [8, 20]);
    await pass(2000);
    assert.deepEqual([sent.length, left()], [28, 0]);
  });
