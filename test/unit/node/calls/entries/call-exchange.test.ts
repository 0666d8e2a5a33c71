/** What an exchange in the daemon does to the request and the response of Node's server. */
import assert from 'node:assert/strict';
import { IncomingMessage, ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { TLSSocket } from 'node:tls';
import { aNodeExchange } from '../../../../support/builders/calls.ts';

const A = Buffer.from('a');

function open({
  httpVersion = '1.1',
  headers = {},
  mustClose = false,
  awaitsContinue = false,
  isTls = false,
} = {}) {
  const steps: string[] = [];
  /** Replaces methods with ones that record their arguments and report a full buffer. */
  function note<Target extends object>(target: Target, ...names: (keyof Target)[]): void {
    for (const name of names)
      Reflect.set(target, name, (...values: unknown[]) => steps.push([name, ...values].join(' ').trim()) < 0);
  }
  const socket = isTls ? new TLSSocket(new PassThrough()) : new Socket();
  note(socket, 'setKeepAlive', 'setDefaultEncoding', 'destroySoon', 'destroy', 'resetAndDestroy');
  socket.write = (chunk) => steps.push(`raw ${chunk}`) < 0;
  const req = Object.assign(new IncomingMessage(socket), {
    method: 'GET',
    httpVersion,
    headers,
    complete: true,
  });
  const response = Object.assign(new ServerResponse(req), { socket });
  note(response, 'writeHead', 'writeContinue', 'flushHeaders', 'write', 'end');
  const exchange = aNodeExchange(response, {
    mustClose: () => mustClose,
    awaitsContinue: () => awaitsContinue,
    bodies: { read: async () => Buffer.from('body') },
  });
  return { exchange, response, req, socket, taken: () => steps.splice(0).join(', ') };
}

const FLUSH = 'setDefaultEncoding latin1, flushHeaders, setDefaultEncoding utf8';

test('a response closes its connection if the listener must, and a second response breaks off the first', () => {
  const [kept, closing, own] = [open(), open({ mustClose: true }), open({ mustClose: true })];
  for (const { exchange } of [kept, closing]) exchange.send(200, [['a', '1']], A);
  own.exchange.begin(200, [
    ['a', '1'],
    ['connection', 'x'],
  ]);
  assert.equal(own.exchange.write(A), false);
  own.exchange.send(500, [], A);
  assert.deepEqual(
    [kept, closing, own].map(({ taken }) => taken()),
    [
      'writeHead 200 a,1, end a',
      'writeHead 200 connection,close,a,1, end a',
      `writeHead 200 a,1,connection,x, write a, ${FLUSH}, destroySoon`,
    ],
  );
});

test('an HTTP/1.0 client learns of a broken response from a reset, and a finished response is left alone', () => {
  const [plain, secure] = [open({ httpVersion: '1.0' }), open({ httpVersion: '1.0', isTls: true })];
  plain.exchange.abort();
  secure.exchange.breakOff();
  assert.deepEqual([plain.taken(), secure.taken()], ['resetAndDestroy, destroy', 'destroy']);
  for (const [part, name, value] of [
    ['response', 'writableEnded', true],
    ['response', 'socket', null],
    ['socket', 'destroyed', true],
    ['socket', 'writableEnded', true],
  ] as const) {
    const opened = open();
    Object.defineProperty(opened[part], name, { value });
    opened.exchange.breakOff();
    assert.equal(opened.taken(), '');
  }
});

test('nothing is sent once the client has left', () => {
  const { exchange, response, taken } = open();
  response.destroyed = true;
  exchange.send(200, [], A);
  exchange.flush();
  exchange.abort();
  assert.deepEqual([exchange.write(A), exchange.status, taken()], [true, null, '']);
});

test('a WebSocket uses the socket itself in both directions', () => {
  const { exchange, socket, taken } = open({ headers: { upgrade: 'websocket', connection: 'upgrade' } });
  assert.equal(exchange.openInput(), socket);
  exchange.begin(101, []);
  exchange.write(A);
  exchange.end();
  assert.match(taken(), /^writeHead 101, setKeepAlive true \d+, raw a, destroySoon$/);
});

test('a withheld 100 Continue is sent when the body is opened, unless it was read or the response has begun', async () => {
  const [plain, waiting, begun, read] = [false, true, true, true].map((awaitsContinue) =>
    open({ awaitsContinue }),
  );
  assert.ok(plain && waiting && begun && read);
  begun.exchange.begin(200, []);
  await read.exchange.readBody();
  for (const { exchange, req } of [plain, waiting, begun]) assert.equal(exchange.openInput(), req);
  assert.equal(await text(read.exchange.openInput()), 'body');
  assert.deepEqual(
    [plain, waiting, begun, read].map(({ taken }) => taken()),
    ['', 'writeContinue', 'writeHead 200', ''],
  );
});

test('listeners hear of room and of the end, without using up the listeners that Node allows', () => {
  const { exchange, response } = open();
  const [events, allowed] = [[] as string[], response.getMaxListeners()];
  exchange.onDrain(() => events.push('drain'));
  exchange.onClose(() => events.push('close'));
  for (const event of ['drain', 'close', 'close']) response.emit(event);
  assert.deepEqual([events, response.getMaxListeners()], [['drain', 'close'], allowed + 1]);
});
