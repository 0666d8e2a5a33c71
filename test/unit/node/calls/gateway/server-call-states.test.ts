/** The result of a server's request when its events race, with a fake process and connection. */
import assert from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import {
  EXIT_WAIT_MS,
  MAX_DISCARDED_BYTES,
  ServerCall,
  type ServerProcess,
} from '../../../../../node/calls/gateway/loans/server-call.ts';
import { CANCEL_GRACE_MS } from '../../../../../node/calls/host/handler-stream.ts';
import { aStream, GET_ROOT, unexpected } from '../../../../support/builders/calls.ts';
import { aServerConnection, aServerPort } from '../../../../support/builders/calls-host.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const LIMIT_MS = 600_000;

/**
 * Plays the steps, and returns what the call did after sending its request, followed by its result.
 * @param leavesAt the method of the stream during which the client leaves
 */
async function play(steps: string, changes: Partial<ServerProcess> = {}, leavesAt = '') {
  const clock = new FakeClock();
  const input = new PassThrough();
  const events: string[] = [];
  const note = (name: string) => () => void events.push(name);
  const connection = aServerConnection({ pause: note('pause'), resume: note('resume'), pipe: note('pipe') });
  const process: ServerProcess = {
    server: aServerPort({ take: () => connection }),
    fault: null,
    end: null,
    isStopped: () => false,
    retire: note('retire'),
    ...changes,
  };
  const mayLeave = (name: string) => () => {
    if (name === leavesAt) call.onCancel();
    return false;
  };
  const stream = aStream({
    attach: mayLeave('attach'),
    begin: mayLeave('begin'),
    write: mayLeave('write'),
    end: note('end'),
    openInput: () => input,
  });
  const context = {
    clock,
    timeLimitMs: LIMIT_MS,
    initOutput: new Uint8Array(),
    onLog: unexpected,
  };
  const call: ServerCall = new ServerCall(
    { stream, head: GET_ROOT, traceparent: undefined, noticesAborts: steps.startsWith('fetch') },
    process,
    context,
  );
  const actions: Record<string, () => unknown> = {
    head: () =>
      call.onHead({
        status: 200,
        headers: [
          ['content-type', 'text/plain'],
          ['a', 'text/event-stream'],
        ],
      }),
    fail: () => call.onHead({ status: 500, headers: [] }),
    upload: () => Object.assign(connection, { isRequestSent: false, breakOffRequest() {} }),
    fetch: () => Object.assign(connection, { breakOffRequest: note('half-close') }),
    upgrade: () => call.onHead({ status: 101, headers: [] }),
    data: () => call.onData(Buffer.alloc(MAX_DISCARDED_BYTES)),
    end: () => call.onEnd(false),
    close: () => call.onEnd(true),
    break: () => call.onError('reset', 'unknown'),
    drain: () => call.onDrain(),
    leave: () => call.onCancel(),
    'end-input': () => input.emit('end'),
    exit: () => clock.advance(EXIT_WAIT_MS),
    grace: () => clock.advance(CANCEL_GRACE_MS),
    late: () => clock.advance(LIMIT_MS - 1),
  };
  void call.start().then((result) => {
    events.push(result.type === 'error' ? result.error.type : result.type);
  });
  for (const step of steps.match(/\S+/g) ?? []) {
    (actions[step] ?? assert.fail(step))();
    await settled();
  }
  await settled();
  return events.join(' ');
}

const BROKEN = 'Server.ConnectionError';
const TIMED_OUT = 'Sandbox.Timedout';

for (const [title, steps, expected, changes, leavesAt] of [
  ['follows the pace of its client', 'head data drain end drain', 'pause resume end value'],
  ['tells Fetch handlers that its client has left, and keeps its slot', 'fetch leave', 'half-close'],
  ['does not start on a process that has ended', '', 'not-started', { server: null }],
  ['ends at once if its client has already left', '', 'value', {}, 'attach'],
  ['does not wait for a client that leaves during a write', 'head data', 'resume', {}, 'write'],
  ['opens no WebSocket for a client that leaves at the handshake', 'upgrade', 'value', {}, 'begin'],
  ["ends a WebSocket soon after its client's input", 'upgrade end-input grace', 'pipe value'],
  ['discards a limited amount for a client that has left', 'head leave data', 'resume'],
  ['counts discarded bytes from the first cancellation', 'head leave data leave data', 'resume value'],
  ['is no error if it breaks after its client has left', 'leave break', 'value'],
  ['is an error if it gets a 5xx after its client has left', 'leave fail end', 'resume Server.Status500'],
  ['is no error if a 5xx follows a broken upload', 'upload leave fail end', 'resume value'],
  ['is an error if it breaks before its client leaves', 'head break drain leave exit', BROKEN],
  [
    'is an error if its body ends because the process was killed',
    'head close exit',
    BROKEN,
    { isStopped: () => true },
  ],
  [
    "waits for the process's fate after a close",
    'head close break exit',
    '',
    { isStopped: () => new Promise<boolean>(() => {}) },
  ],
  ['retires a server that never responds', 'late exit', `retire ${TIMED_OUT}`],
  [
    'retires a server to which no connection opens',
    'late exit',
    `retire ${TIMED_OUT}`,
    { server: aServerPort({ take: () => null, open: () => new Promise(() => {}) }) },
  ],
  ['keeps a server that streams past the time limit', 'head late exit', TIMED_OUT],
  ['keeps a server whose connection broke just before the time limit', 'late break exit', TIMED_OUT],
  ['does not time out a response that has no client', 'head late leave exit', 'resume value'],
] as const)
  test(`a server's request ${title}`, async () =>
    assert.equal(await play(steps, changes, leavesAt), expected));
