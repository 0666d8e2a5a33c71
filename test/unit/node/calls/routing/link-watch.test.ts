/** The verdicts on a link that has its own socket. `node-links.test.ts` has those that the mesh shares. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  answerProbe,
  LinkWatch,
  PROBE_TASK,
  PROGRESS_BYTES,
  SLOWEST_BYTES_PER_MS,
} from '../../../../../node/calls/routing/link-watch.ts';
import {
  type Call,
  type CallResult,
  NO_INSTANCE,
  NODE_LOST,
  NODE_UNREACHABLE,
} from '../../../../../protocols/schema/invocation.ts';
import { A_CALL, aStream, GET_ROOT, returning } from '../../../../support/builders/calls.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const LIMIT_MS = 3000;
const JUMBO_BYTES = 9000;

function setUp() {
  const clock = new FakeClock();
  const link = { answers: true, isDead: false, bytesRead: 0, bytesWritten: 0 };
  const calls: { call: Call; end: (result: CallResult) => void }[] = [];
  const probes: typeof calls = [];
  const watch = new LinkWatch(
    { peerTimeoutMs: 1000 },
    {
      clock,
      invoke: (taskId, call) =>
        new Promise((end) => {
          (taskId === PROBE_TASK ? probes : calls).push({ call, end });
          if (taskId === PROBE_TASK && link.answers) end(answerProbe(call));
        }),
      socket: {
        bytes: link,
        onSilent() {},
        onIdle() {},
        onDead: () => Object.assign(link, { isDead: true }),
      },
    },
  );
  const send = async (call = A_CALL) => {
    const sent: { result?: CallResult } = {};
    void watch.call(LIMIT_MS, 'f', call).then((result) => (sent.result = result));
    await settled();
    return sent;
  };
  const pass = async (ms: number, eachCheck = (): unknown => null) => {
    for (let at = 0; at < ms; at += 250) {
      eachCheck();
      await settled();
      await clock.block(250);
    }
  };
  const download = async () => {
    const sent = await send({ ...A_CALL, stream: aStream({ request: GET_ROOT, attach() {}, begin() {} }) });
    calls.at(-1)?.call.stream?.begin({ status: 200, headers: [] });
    return sent;
  };
  const verdicts = () => ({ silent: watch.isSilent, unresponsive: watch.isUnresponsive, dead: link.isDead });
  return { clock, link, calls, probes, watch, send, pass, download, verdicts };
}

const FINE = { silent: false, unresponsive: false, dead: false };

test('a link that loses a call is silent after 2 s, unresponsive after 3 s and dead after 16 s', async () => {
  const { link, send, pass, verdicts } = setUp();
  await send();
  link.answers = false;
  await pass(1750);
  assert.deepEqual(verdicts(), FINE);
  await pass(250);
  assert.deepEqual(verdicts(), { ...FINE, silent: true });
  await pass(1000);
  assert.deepEqual(verdicts(), { silent: true, unresponsive: true, dead: false });
  await pass(12_750);
  assert.equal(link.isDead, false);
  await pass(250);
  assert.equal(link.isDead, true);
});

test('a new link, and one that has failed, must pass a jumbo frame each way, and other probes are small', async () => {
  const { link, probes, watch, send, pass } = setUp();
  const echo = await watch.prove(false);
  assert.ok(echo.type === 'value' && echo.value.length > JUMBO_BYTES);
  await pass(1000);
  link.answers = false;
  await send();
  probes.at(-1)?.end(NODE_LOST);
  await settled();
  await send();
  assert.deepEqual(
    probes.map(({ call }) => call.event.length > JUMBO_BYTES),
    [true, false, true],
  );
  assert.equal(answerProbe(probes[1]?.call ?? assert.fail()), NO_INSTANCE);
});

test('results of earlier calls do not let new calls onto a link whose way out has failed', async () => {
  const { link, calls, send, pass } = setUp();
  for (let count = 0; count < 20; count++) await send();
  link.answers = false;
  const finishOne = () => calls.shift()?.end(returning('1'));
  await pass(1000, finishOne);
  const waiting = await send();
  await pass(3000, finishOne);
  assert.equal(waiting.result, NODE_UNREACHABLE);
  assert.equal(calls.length, 4);
});

test('a trickle of bytes does not keep a link alive whose way out has failed', async () => {
  const { link, send, pass } = setUp();
  const sent = await send();
  link.answers = false;
  await pass(16_000, () => (link.bytesRead += 100));
  assert.equal(sent.result, NODE_LOST);
  assert.equal(link.isDead, true);
});

test('a probe that waits behind a slow download loses no call, and health stays fine', async () => {
  const { link, watch, send, pass, verdicts } = setUp();
  const sent = await send();
  link.answers = false;
  await pass(60_000, () => (link.bytesRead += PROGRESS_BYTES));
  assert.equal(sent.result, undefined);
  assert.deepEqual(verdicts(), { ...FINE, silent: true });
  assert.equal(watch.mayBeSlow, true);
});

for (const payload of ['event', 'request body'])
  test(`a probe that waits behind a large ${payload} gets the time that a slow link needs for it`, async () => {
    const { link, watch, send, pass } = setUp();
    const bytes = 20_000 * SLOWEST_BYTES_PER_MS;
    const sent = await send(payload === 'event' ? { ...A_CALL, event: Buffer.alloc(bytes) } : A_CALL);
    if (payload !== 'event') link.bytesWritten += bytes;
    link.answers = false;
    await pass(21_750);
    assert.equal(sent.result, undefined);
    assert.deepEqual({ slow: watch.mayBeSlow, named: watch.isUnresponsive }, { slow: true, named: false });
    await pass(250);
    assert.equal(sent.result, NODE_LOST);
    assert.equal(link.isDead, false);
  });

test("a server's response outlasts its time limit and a stall of its node, with one probe in 5 s", async () => {
  const { link, probes, pass, download, verdicts } = setUp();
  const sent = await download();
  await pass(59_750);
  assert.equal(probes.length, 12);
  link.answers = false;
  await pass(10_000);
  assert.equal(sent.result, undefined);
  probes.at(-1)?.end(NO_INSTANCE);
  await settled();
  assert.deepEqual(verdicts(), FINE);
});

test('a stall of this process counts as one check', async () => {
  const { clock, link, send, pass, verdicts } = setUp();
  const sent = await send();
  link.answers = false;
  await pass(1000);
  await clock.block(600_000);
  assert.deepEqual(verdicts(), FINE);
  assert.equal(sent.result, undefined);
});
