import assert from 'node:assert/strict';
import { getEventListeners, once } from 'node:events';
import { Socket } from 'node:net';
import { describe, test } from 'node:test';
import { established } from '../../../../../node/base/net/upstream-proxy.ts';

describe('an established connection', () => {
  async function establish() {
    const socket = new Socket();
    const stop = new AbortController();
    const connecting = established(socket, stop.signal);
    socket.emit('connect');
    await connecting;
    return { socket, stop };
  }

  test('ends when its signal aborts', async () => {
    const { socket, stop } = await establish();
    stop.abort();
    assert.equal(socket.destroyed, true);
  });

  test('is not retained by its signal once it has closed', async () => {
    const { socket, stop } = await establish();
    await once(socket.destroy(), 'close');
    assert.deepEqual(getEventListeners(stop.signal, 'abort'), []);
  });
});
