import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encodeCommand } from '../../../../../node/cluster/state/commands.ts';
import { retainedBytes } from '../../../../../node/cluster/store/history/segment.ts';
import { storedBytes } from '../../../../../node/master/access/storage-quota.ts';
import {
  destinationProblem,
  destinationWarnings,
} from '../../../../../node/master/async-events/check-destinations.ts';
import { MAX_RUN_EVENT_BYTES, parseDestination } from '../../../../../protocols/schema/async-event.ts';
import { MAX_PARAMETERS_BYTES } from '../../../../../protocols/schema/fields.ts';
import { fail } from '../../../../../protocols/schema/outcome.ts';
import { urgentByMs } from '../../../../../protocols/schema/run.ts';
import { secretVariable } from '../../../../../protocols/schema/secret.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { QUEUE, rig } from './rig.ts';

const LAMBDA = { asyncEvent: { defaultRetries: 2 } };
const OWN_RETRY = { times: 5, backoffMs: 1, exits: null, timeouts: false };
const eventOf = (bytes: number): string => `"${'x'.repeat(bytes - 2)}"`;

test("retries come from the request, else from the function, else from the caller's default", async () => {
  for (const [eventRetries, request, times] of [
    [undefined, {}, undefined],
    [undefined, LAMBDA, 2],
    [0, LAMBDA, undefined],
    [1, LAMBDA, 1],
    [1, {}, 1],
    [1, { asyncEvent: { isOnce: true } }, undefined],
    [1, { retry: OWN_RETRY }, 5],
  ] as const) {
    const { spec } = await rig(eventRetries === undefined ? {} : { eventRetries }).submit('{}', request);
    assert.equal(spec.retry?.times, times, JSON.stringify([eventRetries, request]));
  }
  assert.deepEqual((await rig().submit('{}', LAMBDA)).spec.retry, {
    times: 2,
    backoffMs: 60_000,
    exits: null,
    timeouts: true,
  });
});

test('a caller who waits gets none of the asynchronous settings, and leaves no failed event', async () => {
  const { submit, end, stateStore } = rig({ eventRetries: 2, eventMaxAgeSeconds: 60, onFailure: 'other' });
  const run = await submit('{}', {}, false);
  assert.deepEqual([run.spec.retry, run.spec.startByMs], [undefined, undefined]);
  const { spec, isFailedEvent } = end(run, 'failed');
  assert.deepEqual([spec.parameters, isFailedEvent, stateStore.deliveries.isEmpty], [null, undefined, true]);
});

test('a repeated request gets its run after the settings have changed, unless its own options differ', async () => {
  const { submit, ask, deploy, clock } = rig({ eventRetries: 1, eventMaxAgeSeconds: 90 });
  const { spec } = await submit('{}', { idempotencyKey: 'k' });
  assert.equal(spec.startByMs, clock.nowMs() + 90_000);
  clock.advance(1000);
  deploy('mail', { eventRetries: 2, eventMaxAgeSeconds: 90 });
  assert.equal((await submit('{}', { idempotencyKey: 'k' })).spec.id, spec.id);
  const own = { idempotencyKey: 'own', retry: OWN_RETRY, startByMs: clock.nowMs() + 5 };
  assert.equal((await submit('{}', own)).spec.startByMs, own.startByMs);
  await submit('{}', own);
  const { retry, startByMs } = own;
  for (const changed of [
    { idempotencyKey: 'k', retry },
    { idempotencyKey: 'own', startByMs },
  ])
    assert.partialDeepStrictEqual(await ask('{}', changed), { error: { code: 'CONFLICT' } });
});

test("a configuration of Lambda's API applies to its qualifier, below the version's own settings", async () => {
  const { submit, apply, taskId, deploy } = rig();
  const alias = aliasOf('mail', taskId);
  apply({ type: 'alias-put', alias, replaces: null });
  const put = (name: string | null, ...retries: [version: number | null, eventRetries: number][]) => {
    const eventConfigs = retries.map(([version, eventRetries]) => ({
      version,
      config: { eventRetries, eventMaxAgeSeconds: 60 },
      updatedAtMs: 1,
    }));
    const key = { tenant: 'default', functionName: 'mail', alias: name };
    const resource = { ...key, tags: [], url: null, statements: [], eventConfigs };
    assert.ok(apply({ type: 'lambda-resource-put', resource, revision: alias.revision }).ok);
  };
  const retries = () =>
    Promise.all(
      ['mail', 'mail@1', 'mail@live'].map(
        async (functionName) => (await submit('{}', { ...LAMBDA, functionName })).spec.retry?.times ?? 0,
      ),
    );
  put(null, [null, 0], [1, 1]);
  assert.deepEqual(await retries(), [0, 1, 2]);
  put('live', [null, 0]);
  assert.ok(apply({ type: 'alias-put', alias: { ...alias, url: 'token' }, replaces: alias.revision }).ok);
  deploy('mail', { eventRetries: 2 });
  assert.deepEqual(await retries(), [2, 1, 0]);
  assert.ok((await submit('{}')).spec.startByMs);
});

test('a large event is replicated as a blob before its run is committed, and stays out of the log', async () => {
  const { submit, ask, end, stateStore, events, hooks, queued } = rig();
  assert.equal((await submit(eventOf(MAX_PARAMETERS_BYTES))).spec.eventBlob, undefined);
  const event = eventOf(MAX_RUN_EVENT_BYTES);
  const before = storedBytes(stateStore, 'default');
  const run = await submit(event, { idempotencyKey: 'k' });
  const isReferenced = () => [...stateStore.blobs()].some(({ size }) => size === event.length);
  assert.ok(encodeCommand({ type: 'run-create', spec: run.spec, assignment: null }).length < 1000);
  assert.deepEqual([await events.read(run.spec), isReferenced()], [{ ok: true, value: event }, true]);
  assert.equal(storedBytes(stateStore, 'default') - before, event.length);
  assert.equal((await submit(event, { idempotencyKey: 'k' })).spec.id, run.spec.id);
  const other = event.replace('x', 'y');
  assert.partialDeepStrictEqual(await ask(other, { idempotencyKey: 'k' }), { error: { code: 'CONFLICT' } });
  assert.deepEqual([end(run, 'succeeded').spec.eventBlob, isReferenced()], [undefined, false]);

  assert.ok(retainedBytes(end(await submit(event), 'failed')) > event.length);
  assert.deepEqual([isReferenced(), storedBytes(stateStore, 'default')], [true, before]);
  for (const refused of [ask(`${event} `), ask(eventOf(MAX_PARAMETERS_BYTES + 1), { functionName: 'sort' })])
    assert.partialDeepStrictEqual(await refused, { error: { code: 'TOO_LARGE' } });
  hooks.replicate = async () => fail({ code: 'UNAVAILABLE', message: 'no quorum' });
  assert.deepEqual([(await ask(other)).ok, queued().length], [false, 1]);
});

test('a destination is a function or a standard queue', () => {
  const arn = 'arn:aws:lambda:eu-west-1:000000000000:function:f';
  for (const [text, expected] of [
    ['f@live', 'f@live'],
    [arn, 'f'],
    [`${arn}:$LATEST`, 'f'],
    [`${arn}:3`, 'f@3'],
    [QUEUE, 'queue'],
    ['arn:aws-cn:sqs:cn-north-1:1:dead', 'queue'],
    [`${QUEUE}.fifo`, null],
    ['arn:aws:sns:eu-west-1:1:topic', null],
    ['https://example.com', null],
    ['https://user@example.com/1/q', null],
    ['https://[/1/q', null],
  ] as const) {
    const target = parseDestination(text, 'onFailure');
    assert.equal(
      target.ok ? ('reference' in target.value ? target.value.reference : 'queue') : null,
      expected,
      text,
    );
  }
  assert.match(destinationProblem('f', { deadLetterQueue: 'g' }) ?? '', /^dead_letter_queue .* SQS queue$/);
  assert.match(destinationProblem('f', { onSuccess: 'g', onFailure: arn }) ?? '', /^on_failure .* loop/);
  assert.equal(destinationProblem('f', { onSuccess: 'f@old', deadLetterQueue: QUEUE }), null);
});

test('a deploy warns of a missing function, and of a queue without credentials', () => {
  const task = {
    ...handlerTask('f'),
    settings: { onSuccess: 'there', onFailure: 'gone', deadLetterQueue: QUEUE },
  };
  const warned = (more: object) =>
    destinationWarnings({ ...task, ...more }, (name) => name === 'there').map((text) => text.split(' ')[0]);
  const environment = [{ name: 'AWS_ACCESS_KEY_ID', value: 'id' }];
  assert.deepEqual(warned({ environment }), ['on_failure', 'dead_letter_queue']);
  const secrets = [secretVariable('AWS_SECRET_ACCESS_KEY', 's')];
  assert.deepEqual(warned({ environment, secrets }), ['on_failure']);
});

test("only a submission's own deadline makes an event urgent", async () => {
  const settings = { eventMaxAgeSeconds: 60, onFailure: QUEUE };
  const all = rig(settings);
  const run = await all.failure('1');
  assert.deepEqual([run.spec.startByMs, urgentByMs(run.spec)], [all.clock.nowMs() + 60_000, undefined]);
  assert.equal(urgentByMs((await all.failure('2', { startByMs: 5 })).spec), 5);
  all.deploy('mail');
  await all.failed.handle([run], { type: 'replay' });
  assert.deepEqual(all.queued()[0]?.asyncEvent, { isReplay: true });
});
