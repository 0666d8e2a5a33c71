/** How a permit governs a connection to a broker on loopback, which can only open and close things. */
import assert from 'node:assert/strict';
import { createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { connectAmqp } from '../../../../../node/base/net/amqp.ts';
import { openLink } from '../../../../../node/base/net/amqp-link.ts';
import { reasonOf } from '../../../../../node/base/net/broker.ts';
import { aPermit } from '../../../../support/builders/permits.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';

/** A method's class, id and arguments in hex (AMQP 0-9-1, section 4.2.4). Version 0.9, with PLAIN and en_US. */
const START = '000a000a 0009 00000000 00000005504c41494e 00000005656e5f5553';
const REPLIES: Readonly<Record<string, string>> = {
  // Connection.StartOk, Connection.Open and Connection.Close.
  '000a000b': '000a001e 0000 00001000 0000',
  '000a0028': '000a0029 00',
  '000a0032': '000a0033',
  // Channel.Open, Channel.Close and Confirm.Select.
  '0014000a': '0014000b 00000000',
  '00140028': '00140029',
  '0055000a': '0055000b',
};

function serve(socket: Socket): void {
  const send = (channel: number, method: string): void => {
    const payload = Buffer.from(method.replaceAll(' ', ''), 'hex');
    socket.write(Buffer.from([1, 0, channel, 0, 0, 0, payload.length, ...payload, 0xce]));
  };
  let rest = Buffer.alloc(0);
  const receive = (chunk: Buffer): void => {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= 8 && rest.length >= 8 + rest.readUInt32BE(3)) {
      const method = rest.toString('hex', 7, 11);
      const reply = REPLIES[method];
      if (reply !== undefined) send(rest.readUInt16BE(1), reply);
      // Only Connection.TuneOk needs no reply.
      else if (method !== '000a001f') socket.destroy();
      rest = rest.subarray(8 + rest.readUInt32BE(3));
    }
  };
  socket.on('error', () => {});
  socket.once('data', () => {
    socket.on('data', receive);
    send(0, START);
  });
}

async function setUp(t: TestContext, rules: string[]) {
  const world = { rules, accepted: 0 };
  const server = createServer(serve).on('connection', () => world.accepted++);
  const url = `amqp://127.0.0.1:${await listenOnFreePort(server)}?heartbeat=0`;
  const stopping = new AbortController();
  t.after(() => {
    stopping.abort();
    server.close();
  });
  const access = {
    credentials: () => ({ username: 'u', password: 'p' }),
    permit: async () => aPermit({ rules: [{ tenant: 'acme', rules: world.rules }] }),
  };
  return { world, url, access, signal: stopping.signal };
}

test('a trigger does not connect to a broker that its permit forbids', async (t) => {
  const { world, url, access, signal } = await setUp(t, ['public']);
  const broker = connectAmqp({ url, queue: 'jobs', deadLetterQueue: null, prefetch: 1 }, access, signal);
  assert.match(await broker.check().then(() => '', reasonOf), /outside the tenant's network rules/);
  assert.equal(world.accepted, 0);
});

test('a link stays open while its permit allows it, and no longer', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  const { world, url, access, signal } = await setUp(t, ['127.0.0.1']);
  const { closed } = await openLink({ url, signal, ...access }, async () => {});
  const review = () => {
    t.mock.timers.tick(1000);
    return settled();
  };
  await review();
  assert.equal(closed.aborted, false);
  world.rules = ['public'];
  await review();
  assert.equal(closed.aborted, true);
  assert.match(reasonOf(closed.reason), /outside the tenant's network rules/);
});
