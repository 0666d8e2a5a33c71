/** Untrusted text that passes through a node: logged URLs and forwarded headers. */
import assert from 'node:assert/strict';
import type { IncomingMessage } from 'node:http';
import { type Duplex, duplexPair } from 'node:stream';
import { test } from 'node:test';
import { endToEndHeaders, loggable } from '../../../../../node/calls/http/http-headers.ts';
import { startRest, until } from '../../api/rest/harness.ts';

test('anything that looks like a token is redacted from logged URLs', () => {
  for (const [url, shown] of [
    ['/tasks', '/tasks'],
    ['/runs?state=running&limit=5', '/runs?state=running&limit=5'],
    ['/x?api_token=hunter2&limit=5', '/x?api_token=…&limit=5'],
    ['/x?a=b?&MySecretThing=hunter2', '/x?a=b?&MySecretThing=…'],
    ['/x?authorization=a=b', '/x?authorization=…'],
    ['/tokens/fsa_abc/x?fsj_def', '/tokens/…/x?…'],
    ['/x?token', '/x?token'],
  ] as const) {
    assert.equal(loggable(url), shown);
  }
});

// The first URL fills the server's header limit. A backtracking implementation would take minutes.
test('redacting a very long URL does not take quadratic time', { timeout: 60_000 }, () => {
  const url = `/${'?'.repeat(8000)}${'token'.repeat(1500)}`;
  assert.equal(loggable(url), url);
  const huge = `/?${'?token'.repeat(200_000)}`;
  assert.equal(loggable(huge), huge);
  assert.equal(loggable(`/?${'token&'.repeat(200)}`), `/?${'token&'.repeat(200)}`);
});

// An implementation that scans ahead from each space would take hours.
test('parsing a Connection header with many spaces does not take quadratic time', { timeout: 60_000 }, () => {
  const spaces = ' '.repeat(4_000_000);
  const connection = `x${spaces}y ,${spaces}Hop${spaces}`;
  const message = { rawHeaders: ['Connection', connection, 'hop', '1'], headers: { connection } };
  assert.deepEqual(endToEndHeaders(message as unknown as IncomingMessage, []), {});
});

test('a response that cannot be relayed fails the request without crashing the node', async () => {
  await using follower = await startRest();
  const streams: Duplex[] = [];
  const open = async () => {
    const [near, far] = duplexPair();
    streams.push(near);
    far.write('HTTP/1.1 099 Whatever\r\nContent-Length: 0\r\n\r\n');
    return near;
  };
  follower.stub.authorityNow = { kind: 'other', master: 'node-m', open };
  await assert.rejects(follower.call('GET', '/tasks'));
  await until(() => streams.length > 0 && streams.every(({ destroyed }) => destroyed));
  assert.equal((await follower.call('GET', '/healthz')).status, 200);
});
