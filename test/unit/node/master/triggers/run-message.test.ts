import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Message } from '../../../../../node/base/net/broker.ts';
import type { SubmitRequest } from '../../../../../node/master/requests.ts';
import { fingerprintOf, runKey } from '../../../../../node/master/triggers/queue/message-keys.ts';
import { resultOf, startRun } from '../../../../../node/master/triggers/queue/run-message.ts';
import { MAX_PARAMETERS_BYTES } from '../../../../../protocols/schema/fields.ts';
import { type Answer, type ApiFailure, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Output, Run, RunResult } from '../../../../../protocols/schema/run.ts';
import type { Trigger } from '../../../../../protocols/schema/trigger.ts';
import { assignment, finish, spec, stateWithTask } from '../../cluster/state/fixtures.ts';
import { MESSAGE, SETTINGS } from './queue-fixture.ts';

const TRIGGER = { id: 't', settings: { ...SETTINGS, timeLimitMs: 5, options: { priority: 7 } } } as Trigger;
const refused = (code: ApiFailure['code']) => fail({ code, message: 'm' });

function finishedRun(result: Partial<RunResult> = {}, changes: Partial<Run> = {}): Run {
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'run-create', spec: spec('r', { createdAtMs: 10 }), assignment: assignment() });
  apply(finish('r', 1, 1, result));
  return { ...(stateStore.run('r') ?? assert.fail()), ...changes } as Run;
}

/** @param answers what successive submissions return */
async function start(changes: Partial<Message>, answers: Answer<Run>[], atMs = 10) {
  const requests: SubmitRequest[] = [];
  const submit = async (request: SubmitRequest) => answers[requests.push(request) - 1] ?? assert.fail();
  const received = { message: { ...MESSAGE, ...changes }, id: 'a', trigger: TRIGGER, atMs };
  const answer = await startRun(received, { runs: { submit } });
  if (!answer.ok) return { requests, outcome: `retry ${answer.error.code}` };
  if ('spec' in answer.value) return { requests, outcome: 'run' };
  const { reply, failure } = answer.value;
  return { requests, failure, outcome: `rejected ${reply && JSON.parse(reply).code}` };
}

test("a run gets the message's body and trace, and the trigger's options", async () => {
  const traceparent = `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`;
  const { requests } = await start({ traceparent }, [succeed(finishedRun())]);
  assert.partialDeepStrictEqual(requests, [{ parameters: '1', priority: 7, timeLimitMs: 5, traceparent }]);
  const [empty] = (await start({ body: Buffer.of() }, [succeed(finishedRun())])).requests;
  assert.deepEqual([empty?.parameters, empty?.traceparent], [null, undefined]);
});

test('a message is rejected only if the message itself is at fault', async () => {
  const run = succeed(finishedRun());
  for (const [message, answers, outcome] of [
    [{ body: Buffer.alloc(MAX_PARAMETERS_BYTES, '1') }, [run], 'run'],
    [{ body: Buffer.alloc(MAX_PARAMETERS_BYTES + 1, '1') }, [], 'rejected TOO_LARGE'],
    [{ body: Buffer.from('{') }, [], 'rejected BAD_REQUEST'],
    [{ body: Buffer.from('{'), replyTo: null }, [], 'rejected null'],
    [{}, [refused('NOT_FOUND')], 'retry NOT_FOUND'],
    [{}, [refused('CONFLICT')], 'rejected CONFLICT'],
    [{ failures: 1 }, [refused('UNPROCESSABLE')], 'rejected UNPROCESSABLE'],
    [{ failures: 1 }, [refused('CONFLICT'), run], 'run'],
    [{ failures: 1 }, [refused('CONFLICT'), refused('CONFLICT')], 'rejected CONFLICT'],
  ] as const)
    assert.equal((await start(message, [...answers])).outcome, outcome);
  assert.equal((await start({}, [refused('UNPROCESSABLE')])).failure, 'm');
  assert.notEqual((await start({}, [refused('CONFLICT')])).failure, 'm');
});

test('a republished dead letter gets a new run only if the earlier run failed before the letter arrived', async () => {
  for (const [state, atMs, submissions] of [
    ['failed', 11, 2],
    ['failed', 10, 1],
    ['running', 11, 1],
  ] as const) {
    const answers = [succeed(finishedRun({}, { state })), succeed(finishedRun())];
    assert.equal((await start({ failures: 1 }, answers, atMs)).requests.length, submissions);
  }
  const corrected = { ...MESSAGE, body: Buffer.from('2') };
  assert.notEqual(runKey('t', 'a', MESSAGE, 1), runKey('t', 'a', corrected, 1));
  assert.notEqual(fingerprintOf(MESSAGE), fingerprintOf(corrected));
});

test('a reply has the value, the exception or the output of the run', async () => {
  const reads: Output[] = [];
  const replyTo = async (run: Run, stored: Buffer | null = null, message = MESSAGE) => {
    const readOutput = async (output: Output) => (reads.push(output) ? stored : null);
    const watch = { finished: async () => refused('NOT_FOUND') };
    const answer = await resultOf(message, run, { readOutput, watch }, AbortSignal.abort());
    return answer.ok ? answer.value : { reply: answer.error.code, failure: null };
  };
  const head = '{"run_id":"r","state":"succeeded","error":null,"exit_status":0';
  const blob = { sha256: 'b'.repeat(64), size: 9 };
  for (const [result, stored, reply] of [
    [{ value: { json: '9007199254740993' } }, null, `${head},"value":9007199254740993}`],
    [{ value: blob }, Buffer.from('[1]'), `${head},"value":[1]}`],
    [{}, Buffer.from('é'), `${head},"stdout":"é","stdout_truncated":false}`],
    [{}, Buffer.of(0xff), `${head},"stdout_base64":"/w==","stdout_truncated":false}`],
    [{}, null, 'UNAVAILABLE'],
  ] as const)
    assert.deepEqual(await replyTo(finishedRun(result), stored), { reply, failure: null });
  assert.deepEqual(reads.slice(0, 2), [
    { ...blob, kind: 'blob', truncated: false },
    finishedRun().result?.stdout,
  ]);
  const exception = { type: 'E', message: 'm', stack: '' };
  const failed = await replyTo(finishedRun({ exception, exitStatus: 1 }, { state: 'failed', error: 'e' }));
  assert.partialDeepStrictEqual(JSON.parse(failed.reply ?? ''), { exit_status: 1, exception });
  assert.equal(failed.failure, 'run r failed: e');
  const killed = await replyTo(finishedRun({ exception, exitStatus: 137 }), Buffer.from('last words'));
  assert.equal(JSON.parse(killed.reply ?? '').stdout, 'last words');
  const cancelled = finishedRun({}, { state: 'cancelled', result: null });
  assert.equal(JSON.parse((await replyTo(cancelled)).reply ?? '').exit_status, null);
  const silent = { ...MESSAGE, replyTo: null };
  assert.deepEqual(await replyTo(cancelled, null, silent), { reply: null, failure: 'run r cancelled' });
  assert.equal((await replyTo(finishedRun({}, { state: 'running' }))).reply, 'NOT_FOUND');
});
