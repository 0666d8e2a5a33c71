/** Which requests are sent again when their connection ends without a response, with a fake process. */
import assert from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import {
  EXIT_WAIT_MS,
  ServerCall,
  type ServerProcess,
} from '../../../../../node/calls/gateway/loans/server-call.ts';
import type { CallContext } from '../../../../../node/calls/host/direct-call.ts';
import type { RequestFate } from '../../../../../node/worker/process/process-port.ts';
import type { RequestHead } from '../../../../../protocols/schema/call-stream.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { aStream, GET_ROOT, unexpected } from '../../../../support/builders/calls.ts';
import { aServerConnection, aServerPort } from '../../../../support/builders/calls-host.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

interface Setting {
  readonly head?: Partial<RequestHead>;
  /** Whether the body is still with the client. */
  readonly isStreamed?: boolean;
  /** Whether the pool has an idle connection. */
  readonly isWarm?: boolean;
  readonly process?: Partial<ServerProcess>;
  readonly context?: Partial<CallContext>;
}

/** Returns what the call did, followed by its result if it has one. */
async function play(steps: readonly (RequestFate | 'connected' | 'head' | 'leave')[], setting: Setting) {
  const clock = new FakeClock();
  const events: string[] = [];
  const note = (name: string) => () => void events.push(name);
  let isReused = setting.isWarm === true;
  const isRequestSent = !setting.isStreamed;
  const connection = () =>
    aServerConnection({ isReused, isRequestSent, send: note('send'), pipe: note('pipe') });
  let connect = () => {};
  const server = aServerPort({
    take: () => (isReused ? connection() : null),
    open: () =>
      new Promise((resolve) => {
        events.push('open');
        connect = () => resolve(succeed(connection()));
      }),
    keepIdle(count) {
      isReused &&= count > 0;
    },
  });
  const process: ServerProcess = {
    server,
    fault: null,
    end: null,
    isStopped: () => false,
    retire: note('retire'),
    ...setting.process,
  };
  const stream = aStream({ attach() {}, begin() {}, openInput: () => new PassThrough() });
  const context = { clock, timeLimitMs: 60_000, initOutput: Buffer.of(), onLog: unexpected };
  const request = { stream, head: { ...GET_ROOT, ...setting.head }, traceparent: undefined };
  const call = new ServerCall(request, process, { ...context, ...setting.context });
  void call.start().then(({ type }) => events.push(type));
  for (const step of steps) {
    if (step === 'connected') connect();
    else if (step === 'head') call.onHead({ status: 200, headers: [] });
    else if (step === 'leave') call.onCancel();
    else call.onError('closed', step);
    await settled();
  }
  clock.advance(EXIT_WAIT_MS);
  await settled();
  return events.join(' ');
}

const POST = { head: { method: 'POST', input: 'body' } } as const;
const UPLOAD = { ...POST, isStreamed: true };
const WARM = { isWarm: true };
const MOVED = 'retire not-started';
const FAILED = 'error';

const NEW = 'open send';

for (const [title, steps, setting, expected] of [
  ['a refused POST goes to another instance', ['refused'], POST, `open ${MOVED}`],
  ['so does an upload, whose body is still with its client', ['refused'], UPLOAD, `open ${MOVED}`],
  ['so does a request whose dialer has ended', ['gone'], POST, `open ${MOVED}`],
  ['unless the instance was started for it', ['gone'], { context: { isCold: true } }, `open ${FAILED}`],
  [
    'an unread POST is sent on a new connection',
    ['unread', 'connected'],
    { ...POST, ...WARM },
    `send ${NEW}`,
  ],
  ['and moves if that is refused', ['unread', 'refused'], { ...POST, ...WARM }, `send open ${MOVED}`],
  ['resends are limited', ['unread', 'unread', 'unread'], POST, `open open open ${FAILED}`],
  ['a POST that was reset may have been read', ['reset'], { ...POST, ...WARM }, `send ${FAILED}`],
  ['so may a DELETE', ['connected', 'reset'], { head: { method: 'DELETE' } }, `${NEW} ${FAILED}`],
  [
    'a GET with a body is treated like them',
    ['connected', 'reset'],
    { head: { input: 'body' } },
    `${NEW} ${FAILED}`,
  ],
  [
    'a GET that was reset is resent, and moves',
    ['connected', 'reset', 'refused'],
    {},
    `${NEW} open ${MOVED}`,
  ],
  [
    'a GET that was read is resent only from an old connection',
    ['unknown', 'connected', 'unknown'],
    WARM,
    `send ${NEW} ${FAILED}`,
  ],
  ['and does not go on to crash the next instance', ['unknown', 'refused'], WARM, `send open ${FAILED}`],
  ['an upload begins once its new connection is taken', ['connected'], UPLOAD, `${NEW} pipe`],
  ['and at once on an old connection', [], { ...UPLOAD, ...WARM }, 'send pipe'],
  ['but not after its client has left', ['leave', 'connected'], UPLOAD, 'open value'],
  ['an upload that has begun is not resent', ['connected', 'unread'], UPLOAD, `${NEW} pipe ${FAILED}`],
  ['and does not move', ['connected', 'refused'], UPLOAD, `${NEW} pipe ${FAILED}`],
  ['a request with a response is not resent', ['head', 'unread'], WARM, `send ${FAILED}`],
] as const)
  test(title, async () => assert.equal(await play(steps, setting), expected));
