/** Runs the real amqplib against a minimal broker, because raw properties rely on the library's internals. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { test } from 'node:test';
import { connect } from 'amqplib';
import {
  keepRawProperties,
  maxPropertyBytes,
  rawPropertiesOf,
  sendRaw,
} from '../../../../../node/base/net/amqp-raw.ts';
import { HANG_MS } from '../../../../support/eventually.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';

const METHOD_FRAME = 1;
const BODY_FRAME = 3;
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');

const CONNECTION_START = '000a000a 0009 00000000 00000005 504c41494e 00000000';
const BASIC_ACK = '003c0050 0000000000000001 00';
/** The broker's replies, by the class and method of the request. */
const REPLIES: Readonly<Record<string, string>> = {
  '000a000b': '000a001e 0000 00002000 0000', // connection.tune, with frames of 8192 bytes
  '000a0028': '000a0029 00', // connection.open-ok
  '0014000a': '0014000b 00000000', // channel.open-ok
  '0055000a': '0055000b', // confirm.select-ok
  '003c0028': '003c0032 0138 00 00 00', // basic.return
};

/** Returns the published message to its sender, and then confirms it. */
async function serve(socket: Socket): Promise<void> {
  const reply = (channel: number, method: string): void => {
    const payload = hex(method);
    socket.write(Buffer.of(METHOD_FRAME, 0, channel, 0, 0, 0, payload.length, ...payload, 0xce));
  };
  await once(socket, 'data');
  reply(0, CONNECTION_START);
  let unread = Buffer.alloc(0);
  socket.on('data', (bytes: Buffer) => {
    unread = Buffer.concat([unread, bytes]);
    while (unread.length >= 8 && unread.length >= 8 + unread.readUInt32BE(3)) {
      const frame = unread.subarray(0, 8 + unread.readUInt32BE(3));
      unread = unread.subarray(frame.length);
      const channel = frame.readUInt16BE(1);
      const method = REPLIES[frame.toString('hex', 7, 11)];
      if (frame[0] !== METHOD_FRAME) socket.write(frame);
      else if (method !== undefined) reply(channel, method);
      if (frame[0] === BODY_FRAME) reply(channel, BASIC_ACK);
    }
  });
}

test('amqplib sends and receives raw properties unchanged', { timeout: HANG_MS }, async (t) => {
  const broker = createServer((socket) => {
    t.after(() => socket.destroy());
    void serve(socket);
  });
  t.after(() => broker.close());
  const port = await listenOnFreePort(broker);
  const model = await connect({ hostname: '127.0.0.1', port });
  // The broker drops the connection when the test ends.
  model.on('error', () => {});
  keepRawProperties(model);
  const channel = await model.createConfirmChannel();
  assert.equal(maxPropertyBytes(channel), 8172);

  // The only header is a 64-bit integer that amqplib's codec would round.
  const properties = hex('2000 0000000b 016e 6c 7ffffffffffffffd');
  const body = Buffer.from('body');
  const returned = once(channel, 'return');
  assert.ifError(await new Promise((confirm) => sendRaw(channel, { queue: 'q', properties, body }, confirm)));
  const [message] = await returned;
  assert.deepEqual([rawPropertiesOf(message), message.content], [properties, body]);
});
