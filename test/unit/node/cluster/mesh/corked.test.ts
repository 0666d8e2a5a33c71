/** Frames written in one event loop iteration are sent together. */
import assert from 'node:assert/strict';
import { createServer, Socket } from 'node:net';
import { test } from 'node:test';
import { corked } from '../../../../../node/cluster/mesh/corked.ts';
import { eventually } from '../../../../support/eventually.ts';

const PLAIN = {
  secureInbound: async (_connection: object) => null,
  secureOutbound: async (_connection: object) => null,
};
const wrap = () => corked(() => ({ ...PLAIN }))(undefined);

for (const side of ['secureInbound', 'secureOutbound'] as const) {
  test(`writes in one event loop iteration are sent together and in order: ${side}`, async () => {
    const received: string[] = [];
    await using server = createServer((peer) =>
      peer.setEncoding('utf8').on('data', (text: string) => received.push(text)),
    );
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const address = server.address();
    assert.ok(typeof address === 'object' && address !== null);
    const socket = new Socket();
    await new Promise<void>((resolve) => socket.connect(address.port, '127.0.0.1', resolve));
    try {
      await wrap()[side]({ socket });
      for (let frame = 0; frame < 100; frame += 1) socket.write(`${frame};`);
      assert.equal(socket.writableCorked, 1);
      await eventually('all of it', () => received.join('').endsWith('99;'));
      assert.equal(socket.writableCorked, 0);
      assert.equal(received.join(''), Array.from({ length: 100 }, (_, frame) => `${frame};`).join(''));
      assert.equal(received.length, 1, 'one packet');
      socket.write('and on');
      await eventually('the next', () => received.at(-1) === 'and on');
    } finally {
      socket.destroy();
    }
  });
}

test('the wrapper that batches socket writes throws an error for a connection without a socket field', () => {
  assert.throws(() => wrap().secureInbound({}), /other connections/);
});
