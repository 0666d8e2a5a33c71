import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { ApiClient } from '../../../cli/api-client.ts';
import { copyOutput } from '../../../cli/commands/logs.ts';
import { FRAMES_TYPE } from '../../../node/api/rest/output-frames.ts';
import { listenOnFreePort } from '../../support/local-server.ts';

const dataOf = (text: string): string =>
  `${JSON.stringify({ type: 'data', attempt: 1, offset: 0, base64: btoa(text) })}\n`;

test('output that stops without a heartbeat is requested again, and nothing is printed twice', async (t) => {
  let requests = 0;
  const server = createServer((_request, response) => {
    response.writeHead(200, { 'content-type': FRAMES_TYPE });
    if (++requests === 1) response.write(dataOf('one '));
    else response.end(`${dataOf('one two')}{"type":"end"}\n`);
  });
  t.after(() => server.close().closeAllConnections());
  const api = `http://127.0.0.1:${await listenOnFreePort(server)}`;
  const unset = { caFile: null, tenant: null, traceparent: null };
  const client = new ApiClient({ ...unset, api, token: async () => null, timeoutMs: 10_000 });
  const to = new PassThrough();
  await copyOutput(client, 'run', { follow: true }, { to, idleMs: 100 });
  assert.equal(String(to.read(to.readableLength)), 'one two');
});
