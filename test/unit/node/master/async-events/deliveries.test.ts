import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Archiver } from '../../../../../node/master/archive/archiver.ts';
import { GIVE_UP_MS } from '../../../../../node/master/async-events/delivery-loop.ts';
import { invocationsOf } from '../../../../../node/master/async-events/records.ts';
import { MAX_HOPS, MAX_RUN_EVENT_BYTES } from '../../../../../protocols/schema/async-event.ts';
import type { FunctionSettings } from '../../../../../protocols/schema/function-settings.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Run } from '../../../../../protocols/schema/run.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { EXPIRE } from '../../cluster/state/fixtures.ts';
import { EXCEPTION, QUEUE, rig } from './rig.ts';

const DOWN = fail({ message: 'connection refused', isFinal: false });
const ARN = 'arn:aws:lambda:local:000000000000:function:mail';

function start(settings: FunctionSettings) {
  const all = rig(settings);
  all.deliveries.start();
  return {
    ...all,
    bodies: () => all.world.sent.map(({ message }) => message.body),
    status: () => all.deliveries.statuses()[0] ?? assert.fail(),
    /** Lets whole seconds pass. */
    async wait(seconds: number) {
      for (let second = 0; second < seconds; second++) {
        all.clock.advance(1000);
        await settled();
      }
    },
  };
}

test("a queue gets Lambda's record of a success, with the numbers as they were written", async () => {
  const all = start({});
  const environment = Object.entries({
    AWS_ACCESS_KEY_ID: 'id',
    AWS_ENDPOINT_URL: 'http://sqs.test',
    OTHER: 'x',
  }).map(([name, value]) => ({ name, value }));
  all.deploy('mail', { onSuccess: 'arn:aws:sqs:eu-west-1:1:done', onFailure: QUEUE }, { environment });
  const run = all.end(await all.submit('{"id": 12345678901234567890}'), 'succeeded', {
    value: { json: '1.0' },
  });
  const timestamp = new Date(all.clock.nowMs()).toISOString();
  await all.clock.pass(50);
  assert.deepEqual(all.world.sent, [
    {
      use: {
        tenant: 'default',
        purpose: 'events',
        setting: 'mail arn:aws:sqs:eu-west-1:1:done  http://sqs.test',
      },
      queue: { queueUrl: 'http://sqs.test/1/done', region: 'eu-west-1', unwrap: null },
      credentials: { AWS_ACCESS_KEY_ID: 'id', AWS_ENDPOINT_URL: 'http://sqs.test' },
      message: {
        attributes: {},
        body: `{"version":"1.0","timestamp":"${timestamp}","requestContext":{"requestId":"${run.spec.id}","functionArn":"${ARN}:$LATEST","condition":"Success","approximateInvokeCount":1},"requestPayload":{"id": 12345678901234567890},"responseContext":{"statusCode":200,"executedVersion":"2"},"responsePayload":1.0}`,
      },
    },
  ]);
  await all.wait(2);
  assert.deepEqual([all.current(run.spec.id).spec.parameters, all.clock.pending()], [null, []]);
  assert.partialDeepStrictEqual(all.status(), { pending: 0, delivered: 1, dropped: 0, error: null });
});

test('a failure goes to the destination and the dead-letter queue after its last attempt, and stays listed', async () => {
  const all = start({ onFailure: QUEUE, deadLetterQueue: QUEUE, onSuccess: QUEUE, eventRetries: 1 });
  const run = await all.failure('"\uffff"', { functionName: 'mail@1' });
  await all.wait(1);
  assert.deepEqual(all.bodies(), []);
  all.end(run, 'failed', { exception: { ...EXCEPTION, message: `\0${'😀'.repeat(600)}` } });
  await all.wait(1);
  const [record, letter] = all.world.sent.map(({ message }) => message);
  assert.partialDeepStrictEqual(JSON.parse(record?.body ?? ''), {
    requestContext: { functionArn: `${ARN}:1`, condition: 'RetriesExhausted', approximateInvokeCount: 2 },
    requestPayload: '\uffff',
    responseContext: { executedVersion: '1', functionError: 'Unhandled' },
    responsePayload: { errorType: 'KeyError', requestId: run.spec.id, stackTrace: ['line 1', 'line 2'] },
  });
  assert.deepEqual(letter, {
    body: '"\\uffff"',
    attributes: { RequestID: run.spec.id, ErrorCode: 200, ErrorMessage: `\ufffd${'😀'.repeat(255)}` },
  });
  assert.partialDeepStrictEqual(all.current(run.spec.id), {
    isFailedEvent: true,
    spec: { parameters: '"\uffff"' },
  });
});

test('a record tells an expired event from a timeout and a crash', async () => {
  const all = start({ onFailure: QUEUE, eventMaxAgeSeconds: 60 });
  const retried = await all.failure(null, { asyncEvent: { defaultRetries: 2 } });
  for (const { spec } of [retried, await all.submit('2')]) all.apply({ ...EXPIRE, runId: spec.id, atMs: 1 });
  all.end(await all.submit('3'), 'timed_out');
  all.end(await all.submit('4'), 'succeeded');
  all.end(await all.submit('5'), 'failed', { exitStatus: 139 });
  await all.wait(1);
  assert.deepEqual(
    all.bodies().map((body) => {
      const { requestContext, requestPayload, responsePayload } = JSON.parse(body);
      return [requestPayload, requestContext.condition, responsePayload?.errorType];
    }),
    [
      [{}, 'EventAgeExceeded', 'KeyError'],
      [2, 'EventAgeExceeded', undefined],
      [3, 'RetriesExhausted', 'Sandbox.Timedout'],
      [5, 'RetriesExhausted', 'Runtime.ExitError'],
    ],
  );
});

test('a function gets each record once, although the master changes before the delivery is committed', async () => {
  const all = start({ onFailure: 'alert' });
  const event = JSON.stringify('x'.repeat(MAX_RUN_EVENT_BYTES - 2));
  await all.failure(event);
  await all.wait(5);
  assert.match(all.status().error ?? '', /no function "alert"/);
  const taskId = all.deploy('alert');
  all.world.commits = false;
  await all.wait(10);
  assert.deepEqual([all.queued().length, all.status().pending, all.status().delivered], [1, 1, 0]);
  all.deliveries.stop();
  all.world.commits = true;
  all.deploy('mail', { onFailure: 'sort' });
  await all.wait(20);
  assert.equal(all.status().pending, 1);
  all.elect().deliveries.start();
  await all.wait(1);
  const [spec = assert.fail()] = all.queued();
  assert.partialDeepStrictEqual(spec, { taskId, retry: { times: 2 }, asyncEvent: { hops: 1 } });
  assert.deepEqual([all.queued().length, all.stateStore.deliveries.isEmpty], [1, true]);
  const read = await all.events.read(spec);
  assert.ok(read.ok && read.value?.includes(`"requestPayload":${event},`));
});

test('destinations that form a loop stop', async () => {
  const all = start({ onSuccess: 'back' });
  all.deploy('back', { onSuccess: 'mail' });
  await all.submit('1');
  let runs = 0;
  for (; all.queued().length > 0 && runs < 100; runs++) {
    all.end(all.stateStore.activeRuns()[0] ?? assert.fail(), 'succeeded');
    await all.wait(1);
  }
  assert.equal(runs, MAX_HOPS + 1);
  assert.match(all.status().lastDrop?.reason ?? '', /loop/);
});

test('an outage backs off, keeps its events from expiry and replay, and raises a warning for its tenant', async () => {
  const all = start({ deadLetterQueue: QUEUE });
  all.world.queue = () => DOWN;
  const archived = await all.failure('1');
  await all.archiveAll();
  const recent = await all.failure('2');
  // Decompressing the archived run takes real time.
  await all.clock.until(() => all.status().error !== null, 100);
  await all.wait(300);
  assert.ok(all.world.sent.length <= 2 * 11, `${all.world.sent.length} attempts`);
  assert.partialDeepStrictEqual(all.status(), { pending: 2, error: 'connection refused' });
  assert.partialDeepStrictEqual(all.deliveries.problems(), [
    { code: 'deliveries-failing', subject: { tenant: 'default' } },
  ]);
  await all.failed.handle([archived, recent], { type: 'discard' });
  const options = { keepRuns: 0, keepRunsFor: 1, keepRunsBytes: 0, runsInMemory: 10 };
  const archiver = new Archiver(options, { ...all, logger: silentLogger });
  await all.wait(10);
  await archiver.work();
  all.world.sent.length = 0;
  all.world.queue = () => succeed(undefined);
  await all.clock.until(() => all.stateStore.deliveries.isEmpty, 70_000);
  assert.deepEqual([all.bodies().sort(), all.deliveries.problems()], [['1', '2'], []]);
  assert.equal(all.current(recent.spec.id).spec.parameters, null);
});

test('an event that keeps failing blocks no other, and is dropped after a day', async () => {
  const all = start({ deadLetterQueue: QUEUE });
  all.world.queue = ({ message }) => (message.body.startsWith('-') ? DOWN : succeed(undefined));
  for (let at = 1; at <= 20; at++) await all.failure(`-${at}`);
  for (let at = 1; at <= 200; at++) await all.failure(`${at}`);
  await all.wait(30);
  assert.partialDeepStrictEqual(all.status(), { pending: 20, delivered: 200, dropped: 0 });
  await all.clock.block(GIVE_UP_MS - 200_000);
  await all.failure('-21');
  await all.wait(70);
  assert.equal(all.status().dropped, 0);
  await all.wait(300);
  assert.partialDeepStrictEqual(all.status(), { pending: 1, dropped: 20 });
});

test('a message that the queue refuses, and one whose destination or function is gone, is dropped at once', async () => {
  const all = start({ onFailure: QUEUE });
  all.world.queue = () => fail({ message: 'too long', isFinal: true });
  const { spec } = await all.failure('1');
  await all.wait(1);
  assert.partialDeepStrictEqual(all.status(), {
    pending: 0,
    dropped: 1,
    lastDrop: { runId: spec.id, reason: 'too long' },
  });
  await all.failure('2');
  const taskId = all.deploy('mail');
  await all.wait(1);
  assert.deepEqual([all.status().dropped, all.world.sent.length], [2, 1]);
  for (const id of [all.taskId, taskId]) all.apply({ type: 'task-delete', taskId: id });
  assert.deepEqual(all.deliveries.statuses(), []);
});

test('a large return value is part of the record, unless the record would be too large', async () => {
  const all = start({ onSuccess: QUEUE });
  const sha256 = 'c'.repeat(64);
  all.end(await all.submit('1'), 'succeeded', { value: { sha256, size: 3 * MAX_RUN_EVENT_BYTES } });
  all.end(await all.submit('2'), 'succeeded', { value: { sha256, size: 3 } });
  await all.wait(1);
  assert.partialDeepStrictEqual(all.status(), { pending: 1, dropped: 1 });
  all.blobs.set(sha256, Buffer.from('[7]'));
  await all.wait(2);
  assert.deepEqual(
    all.bodies().map((body) => JSON.parse(body).responsePayload),
    [[7]],
  );
});

test('an attempt that never started is no invocation', () => {
  const earlierAttempts = [
    { state: 'lost', startedAtMs: null },
    { state: 'lost', startedAtMs: 1 },
    { state: 'failed', startedAtMs: null },
  ];
  assert.equal(invocationsOf({ attempts: 4, earlierAttempts } as unknown as Run), 3);
});

test('a discarded event stays until the last of its destinations has it', async () => {
  const all = rig({ onFailure: QUEUE, deadLetterQueue: QUEUE });
  const run = await all.failure('1');
  await all.failed.handle([run], { type: 'discard' });
  const events = all.stateStore.deliveries.all().map(({ outlet }) => {
    all.apply({ type: 'deliveries-settle', outlet, runIds: [run.spec.id] });
    return all.current(run.spec.id).spec.parameters;
  });
  assert.deepEqual(events, ['1', null]);
});

test('a function that is created again does not inherit the counts of its destinations', async () => {
  for (const answer of [succeed(undefined), DOWN]) {
    const all = start({ onFailure: QUEUE });
    all.world.queue = () => answer;
    await all.failure('1');
    await all.wait(9);
    assert.ok(all.apply({ type: 'task-delete', taskId: all.taskId }).ok);
    await all.wait(1);
    all.deploy('mail');
    assert.deepEqual(all.deliveries.statuses(), []);
  }
});

test("a deleted tenant's pending deliveries go with it", async () => {
  const { apply, deploy, failure, stateStore } = rig();
  apply(putTenant('acme'));
  const taskId = deploy('mail', { onFailure: QUEUE }, { tenant: 'acme' });
  await failure('1', { tenant: 'acme' });
  apply({ type: 'task-delete', taskId });
  assert.equal(stateStore.deliveries.all().length, 1);
  apply({ type: 'tenant-delete', name: 'acme' });
  assert.deepEqual(stateStore.deliveries.all(), []);
});

test('a record that is too large for a plain program is dropped', async () => {
  const all = start({ onFailure: 'plain' });
  const { deployment: _, ...plain } = { ...handlerTask('plain'), id: 'plain' };
  all.apply({ type: 'task-create', task: plain });
  await all.failure(JSON.stringify('x'.repeat(300_000)));
  await all.wait(2);
  assert.partialDeepStrictEqual(all.status(), {
    pending: 0,
    lastDrop: { reason: 'the record is too large for plain' },
  });
});

const SECRET = 'hunter2-x9';

/** Fails an event with an exception that quotes the secret, and returns what the destination and the queue get. */
async function deliverQuote(open: ReturnType<typeof start>['world']['open']) {
  const all = start({ onFailure: 'alert', deadLetterQueue: QUEUE });
  all.deploy('alert');
  all.world.open = open;
  const exception = { type: SECRET, message: `bad key ${SECRET}`, stack: `line 1\nlogin("${SECRET}")` };
  all.end(await all.submit('1'), 'failed', { exception });
  await all.wait(1);
  return {
    error: JSON.parse(all.queued()[0]?.parameters ?? '').responsePayload,
    letter: all.world.sent[0]?.message.attributes.ErrorMessage,
  };
}

test('secrets are masked in the error that a destination and a dead-letter queue get', async () => {
  const { error, letter } = await deliverQuote(() => succeed([{ name: 'K', value: Buffer.from(SECRET) }]));
  assert.partialDeepStrictEqual(error, {
    errorType: '[secret]',
    errorMessage: 'bad key [secret]',
    stackTrace: ['line 1', 'login("[secret]")'],
  });
  assert.equal(letter, 'bad key [secret]');
});

test('the error is left out if the secrets are gone', async () => {
  const delivered = await deliverQuote(() => fail({ code: 'NO_KEY', message: 'erased' }));
  assert.match(delivered.error.errorMessage, /left out/);
  assert.ok(!JSON.stringify(delivered).includes(SECRET));
});
