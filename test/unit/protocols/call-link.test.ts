import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isPreamble, passIdOf, secureInbound, secureOutbound } from '../../../protocols/call-link/index.ts';
import { memorySocket } from '../../support/builders/calls.ts';

const PASS = { ticket: 'a'.repeat(32), key: Buffer.alloc(32, 1) };

test('the host of a call link gets null if the connection closes or fails before the handshake', async () => {
  for (const error of [undefined, new Error('reset')]) {
    const socket = memorySocket(() => socket.destroy(error));
    assert.equal(await secureInbound(socket, PASS.key), null);
  }
});

test('the caller of a call link sends exactly one preamble, and fails if the host then closes', async () => {
  let sent = '';
  const socket = memorySocket((text) => {
    sent += text;
    socket.destroy();
  });
  const { name, cause } = await secureOutbound(socket, PASS).catch((error) => error);
  assert.deepEqual([name, cause.name], ['AbortError', 'AbortError'], 'it does not wait for the timeout');
  assert.ok(isPreamble(Buffer.from(sent)));
  const tickets = [sent, sent.slice(0, -1), `${sent}a`].map((text) => passIdOf(Buffer.from(text)));
  assert.deepEqual(tickets, [PASS.ticket, null, null]);
});

test('the caller of a call link closes the connection to a host that stays silent', async (t) => {
  const timeout = new AbortController();
  t.mock.method(AbortSignal, 'timeout', () => timeout.signal);
  const socket = memorySocket(() => timeout.abort());
  await assert.rejects(secureOutbound(socket, PASS), { name: 'AbortError' });
  assert.ok(socket.destroyed);
});
