import assert from 'node:assert/strict';
import { EventEmitter, on, once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { duplexPair } from 'node:stream';
import { test } from 'node:test';
import { ApiServer } from '../../../../../node/api/rest/api-server.ts';
import { restDefaults } from '../../../../../node/calls/http/options.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const head = (method: string, ...headers: string[]) =>
  [`${method} / HTTP/1.1`, 'host: a', ...headers, '', ''].join('\r\n');

/** A server whose handler leaves each response to the test. */
function start() {
  const clock = new FakeClock();
  const handler = new EventEmitter();
  const responses = on(handler, 'request');
  const server = new ApiServer(restDefaults, {
    clock,
    handler: (_, response) => handler.emit('request', response),
  });
  function send(text: string) {
    const [near, stream] = duplexPair();
    let received = '';
    server.accept(stream);
    near.on('data', (chunk) => (received += chunk)).write(text);
    const statuses = async () => {
      await settled();
      return [...received.matchAll(/HTTP\/1\.1 (\d+)/g)].map(([, code]) => Number(code));
    };
    return { stream, statuses };
  }
  const exchange = async (text = head('GET')) => ({
    ...send(text),
    response: (await responses.next()).value?.[0] as ServerResponse,
  });
  return { clock, server, handler, send, exchange };
}

test('a shutdown waits for the last request', async () => {
  const { server, exchange, clock } = start();
  const busy = [await exchange(), await exchange()];
  const closed = server.close(Promise.resolve());
  for (const { response, stream } of busy) {
    await settled();
    assert.equal(stream.destroyed, false);
    await once(response.end(), 'close');
  }
  await closed;
  assert.deepEqual([clock.pending(), busy[0]?.stream.destroyed], [[], true]);
});

test('a shutdown cuts requests off at its time limit', async () => {
  const { server, exchange, clock } = start();
  const { stream } = await exchange();
  const closed = server.close(Promise.resolve());
  clock.advance(restDefaults.stopTimeoutMs);
  await closed;
  assert.equal(stream.destroyed, true);
});

test('a shutdown leaves streams open until the gateways have finished', async () => {
  const { server, send } = start();
  const { stream } = send('');
  const gateways = Promise.withResolvers<void>();
  const closed = server.close(gateways.promise);
  await settled();
  assert.equal(stream.destroyed, false);
  gateways.resolve();
  await closed;
  assert.equal(stream.destroyed, true);
});

test('100 Continue is withheld only from an oversized body', async () => {
  const { server, exchange } = start();
  for (const [bytes, isWithheld, expected] of [
    [1, false, [100, 200]],
    [2 ** 40, true, [200]],
  ] as const) {
    const { response, statuses } = await exchange(
      head('POST', 'expect: 100-continue', `content-length: ${bytes}`),
    );
    assert.deepEqual(
      [server.isContinueWithheld(response.end().req), await statuses()],
      [isWithheld, expected],
    );
  }
});

test('an upgrade is served as HTTP', async () => {
  const { response } = await start().exchange(head('GET', 'connection: upgrade', 'upgrade: websocket'));
  assert.equal(response.end().shouldKeepAlive, true);
});

test('an ambiguous request of a member does not reach the handler', async () => {
  const { handler, send } = start();
  handler.on('request', () => assert.fail());
  assert.deepEqual(await send(head('GET', 'host: b')).statuses(), [400]);
});
