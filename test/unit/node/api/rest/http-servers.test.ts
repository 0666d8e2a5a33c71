import assert from 'node:assert/strict';
import { EventEmitter, on, once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { PassThrough } from 'node:stream';
import { describe, type TestContext, test } from 'node:test';
import { HttpServers } from '../../../../../node/api/rest/http-servers.ts';
import { type RestOptions, restDefaults } from '../../../../../node/calls/http/options.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const head = (method: string, ...headers: string[]) =>
  [`${method} / HTTP/1.1`, 'host: a', ...headers, '', ''].join('\r\n');
const upgrade = (protocol: string) => head('GET', 'connection: upgrade', `upgrade: ${protocol}`);

/** Starts a listener whose handler leaves each response to the test. */
async function listen(t: TestContext, options: Partial<RestOptions> = {}, take?: () => boolean) {
  const [clock, handler] = [new FakeClock(), new EventEmitter()];
  const responses = on(handler, 'request');
  const servers = new HttpServers({ ...restDefaults, ...options }, { clock, localUser: async () => null });
  const server = servers.createListener((_request, response) => handler.emit('request', response), take);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  servers.start();
  t.after(() => server.close().closeAllConnections());
  const next = async (): Promise<ServerResponse> => (await responses.next()).value?.[0];
  function send(text: string) {
    const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
    let received = '';
    t.after(() => socket.destroy());
    socket
      .on('error', () => {})
      .on('data', (chunk) => {
        received += chunk;
      })
      .write(text);
    const closed = new Promise((resolve) => socket.on('close', resolve));
    /** Resolves with the status of each response, once the connection has closed. */
    const statuses = closed.then(() =>
      [...received.matchAll(/HTTP\/1\.1 (\d+)/g)].map(([, code]) => Number(code)),
    );
    return { socket, statuses };
  }
  const exchange = async (text = head('GET')) => ({ ...send(text), response: await next() });
  return { clock, servers, server, handler, send, next, exchange };
}

describe('a shutdown of the HTTP servers', () => {
  test('closes idle connections at once, and waits for the last request', async (t) => {
    const { servers, exchange, clock } = await listen(t);
    const [idle, ...busy] = [await exchange(), await exchange(), await exchange()];
    await once(idle.response.end(), 'close');
    const closed = servers.close(undefined);
    assert.deepEqual(await idle.statuses, [200]);
    for (const { response, socket } of busy) {
      assert.equal(response.req.socket.destroyed, false);
      response.end();
      await once(socket, 'data');
    }
    await closed;
    assert.deepEqual(clock.pending(), []);
  });

  test('cuts off requests and WebSockets at its time limit', async (t) => {
    const { servers, server, exchange, clock } = await listen(t);
    servers.acceptWebSockets(server);
    const clients = [await exchange(), await exchange(upgrade('websocket'))];
    const [closed, onClose] = [servers.close(undefined), t.mock.fn()];
    server.on('close', onClose);
    clock.advance(restDefaults.stopTimeoutMs);
    await closed;
    assert.equal(onClose.mock.callCount(), 1);
    assert.deepEqual(await Promise.all(clients.map(({ statuses }) => statuses)), [[], []]);
  });

  test('keeps tracked streams until the gateways have finished, and has forgotten closed ones', async (t) => {
    const { servers } = await listen(t);
    const [open, gone, gateways] = [new PassThrough(), new PassThrough(), Promise.withResolvers<void>()];
    for (const stream of [open, gone]) servers.track(stream);
    gone.emit('close');
    const closed = servers.close(gateways.promise);
    await settled();
    assert.equal(open.destroyed, false);
    gateways.resolve();
    await closed;
    assert.deepEqual([open.destroyed, gone.destroyed], [true, false]);
  });
});

describe('an HTTP listener', () => {
  test('withholds 100 Continue only from an oversized body', async (t) => {
    const { servers, exchange } = await listen(t);
    for (const [bytes, isWithheld, expected] of [
      [1, false, [100, 200]],
      [2 ** 40, true, [200]],
    ] as const) {
      const { response, statuses } = await exchange(
        head('POST', 'expect: 100-continue', `content-length: ${bytes}`, 'connection: close'),
      );
      assert.deepEqual(
        [servers.isContinueWithheld(response.end().req), await statuses],
        [isWithheld, expected],
      );
    }
  });

  test('serves an upgrade as HTTP, unless it is a WebSocket and those are accepted', async (t) => {
    const { servers, server, exchange } = await listen(t);
    const staysHttp = async (protocol: string) =>
      (await exchange(upgrade(protocol))).response.end().shouldKeepAlive;
    assert.equal(await staysHttp('websocket'), true);
    servers.acceptWebSockets(server);
    assert.deepEqual([await staysHttp('h2c'), await staysHttp('websocket')], [true, false]);
    assert.deepEqual(await (await exchange(head('GET') + upgrade('websocket'))).statuses, []);
  });

  test('ends a stalled body with 408, but adds nothing to a response that has begun', async (t) => {
    const { exchange, clock } = await listen(t);
    const stalled = () => exchange(head('POST', 'content-length: 9'));
    const [silent, begun, answered] = [await stalled(), await stalled(), await stalled()];
    begun.response.flushHeaders();
    await Promise.all([once(begun.socket, 'data'), once(answered.response.end(), 'close')]);
    clock.advance(restDefaults.requestRateWindowMs);
    assert.deepEqual([await silent.statuses, await begun.statuses], [[408], [200]]);
    assert.equal(answered.response.req.socket.destroyed, false);
  });

  test('lets eight pipelined requests wait, again and again, but not nine', async (t) => {
    const { send, next } = await listen(t);
    const { socket, statuses } = send('');
    for (let round = 0; round < 2; round++) {
      socket.write(head('GET').repeat(9));
      for (let count = 0; count < 9; count++) await once((await next()).end(), 'close');
    }
    socket.write(head('GET').repeat(10));
    assert.deepEqual(await statuses, Array(18).fill(200));
  });

  test('keeps an ambiguous request and a refused connection from the handler', async (t) => {
    const [strict, full, served] = [await listen(t), await listen(t, { maxConnections: 0 }), t.mock.fn()];
    for (const { handler } of [strict, full]) handler.on('request', served);
    assert.deepEqual(await strict.send(head('GET', 'host: b')).statuses, [400]);
    const [{ statuses }] = await Promise.all([full.send(head('GET')), once(full.server, 'request')]);
    assert.deepEqual([await statuses, served.mock.callCount()], [[503], 0]);
  });

  test('offers each connection to a gateway first', async (t) => {
    const take = t.mock.fn(() => false);
    await (await listen(t, {}, take)).exchange();
    assert.equal(take.mock.callCount(), 1);
  });

  test('passes its timeouts, but not its TLS, to the internal server', async (t) => {
    const { servers } = await listen(t, { tls: { certFile: '', keyFile: '' }, headersTimeoutMs: 700 });
    const server = servers.createInternal(() => {});
    assert.equal('setSecureContext' in server, false);
    assert.partialDeepStrictEqual({ ...server }, { headersTimeout: 700, connectionsCheckingInterval: 700 });
  });
});
