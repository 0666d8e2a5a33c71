/**
 * The thread that runs Raft never reads a direct call's payload, according to the kernel's counts of bytes. These omit
 * what a process receives over Node's IPC channel, so the test also checks that no gateway has sent a further copy.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { Authority, noCertificates } from '../../support/certificates.ts';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { gatewaysOf } from '../../support/gateways.ts';
import { signedHeaders } from '../../support/lambda/sign.ts';
import { AS_HANDLER, AS_SERVER, deployScript } from './data-plane.ts';

const PAYLOAD = JSON.stringify('x'.repeat(4_000_000));
/** Covers framing, and what the daemon reads anyway: tickets, Raft's messages and files in /proc. */
const OTHER_BYTES = PAYLOAD.length / 4;
const CHUNK_BYTES = 1000;
const HANDLER = `exports.handler = async (event) => (event.rawPath ? { statusCode: 200, body: event.body } : event);`;
const STREAMER = `exports.handler = awslambda.streamifyResponse(async (event, stream) => void stream.end(event.body));`;
const SERVER = `require('node:http').createServer((request, response) => request.pipe(response)).listen(process.env.PORT);`;

interface Case {
  readonly name: string;
  readonly source: string;
  /** The path on the REST listener. Without it, the call goes to the function's URL. */
  readonly path?: (name: string) => string;
}

const CASES: readonly Case[] = [
  { name: 'invoke', source: HANDLER, path: (name) => `/functions/${name}/invoke` },
  { name: 'lambda', source: HANDLER, path: (name) => `/2015-03-31/functions/${name}/invocations` },
  { name: 'url', source: HANDLER },
  { name: 'stream', source: STREAMER },
  { name: 'server', source: SERVER },
];

const countOf = (pid: number, counter: 'rchar' | 'wchar'): number =>
  Number(new RegExp(`${counter}: (\\d+)`).exec(readFileSync(`/proc/${pid}/task/${pid}/io`, 'latin1'))?.[1]);

/** Returns the bytes that the main thread of each daemon has read, and that its gateway has written, during `work`. */
async function bytesDuring(nodes: readonly DaemonProcess[], work: () => Promise<unknown>) {
  const counts = nodes.map(({ name, pid }) => {
    const gateway = gatewaysOf(pid)[0] ?? assert.fail('no gateway');
    const read = countOf(pid, 'rchar');
    const written = countOf(gateway, 'wchar');
    return () => ({ name, read: countOf(pid, 'rchar') - read, written: countOf(gateway, 'wchar') - written });
  });
  await work();
  return counts.map((since) => since());
}

const skip = noCertificates || (!existsSync('/proc/self/io') && 'the kernel does not count bytes');

test("the daemon's main thread reads no payload", { skip }, async (t) => {
  using authority = new Authority();
  const { certFile, keyFile } = authority.issue();
  await using cluster = await TestCluster.of(1, ['--function-urls', '127.0.0.1:0']);
  const host = cluster.first;
  const entry = await cluster.join(['--tls-cert', certFile, '--tls-key', keyFile]);
  await cluster.untilStatesAreEqual();
  assert.equal((await host.post(`/cluster/workers/${entry.peer}/drain`, { drained: true })).status, 200);
  const { json: token } = await host.post('/tokens', { kind: 'api', tenant: 'default', aws: true });

  async function call(node: DaemonProcess, name: string, path: string | undefined, isChunked: boolean) {
    const { port } = new URL(path === undefined ? String(node.functionUrls) : node.rest);
    const plain = { host: path ? 'localhost' : `${name}.localhost`, 'content-type': 'application/json' };
    const key = { id: token.aws_access_key_id, secret: token.aws_secret_access_key };
    const headers = path?.startsWith('/2015')
      ? signedHeaders(key, { method: 'POST', url: path, headers: plain, body: PAYLOAD })
      : { ...plain, authorization: `Bearer ${token.token}` };
    const options = { host: '127.0.0.1', port, path, method: 'POST', headers, agent: false };
    const tls = { ca: authority.ca, servername: 'localhost' };
    const sent = node === entry ? https.request({ ...options, ...tls }) : http.request(options);
    for (let at = 0; isChunked && at < PAYLOAD.length; at += CHUNK_BYTES)
      sent.write(PAYLOAD.slice(at, at + CHUNK_BYTES));
    const [response] = await once(sent.end(isChunked ? undefined : PAYLOAD), 'response');
    const body = await text(response);
    assert.ok(body === PAYLOAD, `${response.statusCode} ${body.slice(0, 300)}`);
  }

  await t.test('although the count shows an upload, which it does read', async () => {
    const upload = () => host.post('/files', PAYLOAD, { 'content-type': 'application/octet-stream' });
    const [{ read } = assert.fail()] = await bytesDuring([host], upload);
    assert.ok(read > PAYLOAD.length, `${read} bytes`);
  });

  for (const node of [host, entry])
    for (const { name: kind, source, path } of CASES)
      await t.test(
        `${kind}, ${node === host ? 'on its node' : 'over TLS through another node'}`,
        async () => {
          const name = `${kind}-${node.name}`;
          await deployScript(host, name, source, source === SERVER ? AS_SERVER : AS_HANDLER);
          await cluster.untilStatesAreEqual();
          for (const phase of ['cold', 'chunked', 'warm']) {
            const work = () => call(node, name, path?.(name), phase === 'chunked');
            for (const counts of await bytesDuring(cluster.nodes, work)) {
              const seen = `${phase}: ${JSON.stringify(counts)}`;
              assert.ok(counts.read < OTHER_BYTES, seen);
              // A gateway writes the event towards the function, and the result towards the client.
              assert.ok(counts.written < 2 * PAYLOAD.length + OTHER_BYTES, seen);
            }
          }
        },
      );
});
