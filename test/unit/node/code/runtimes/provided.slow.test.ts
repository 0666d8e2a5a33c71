/** The Runtime API bridge as a process, and the detection of a bootstrap. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { encodeCall } from '../../../../../node/code/runtimes/protocol.ts';
import { detectBootstrap } from '../../../../../node/code/runtimes/provided/detect.ts';
import { provided } from '../../../../../node/code/runtimes/provided/runtime.ts';
import { replayFrames } from '../../../../../node/worker/workspace/replay-frames.ts';
import { MAX_VALUE_BYTES } from '../../../../../protocols/schema/function.ts';

const ANNOUNCE = '#!/bin/sh\napi=http://$AWS_LAMBDA_RUNTIME_API/2018-06-01/runtime\necho $api\n';
/** A bootstrap that only sleeps, so that the test can act as the Runtime API client. */
const IDLE = `${ANNOUNCE}exec sleep 600\n`;
const TRACE = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
const VARIABLES = { FSCHED_PARAMETERS: '{"FSCHED_QUALIFIER":"other"}', FSCHED_QUALIFIER: 'live' };

/** Starts a bridge with one call. */
function start(script: string, isNetworkShared = false) {
  const cwd = mkdtempSync(join(tmpdir(), 'fsched-bridge-'));
  const responsePath = join(cwd, 'response');
  writeFileSync(join(cwd, 'bootstrap'), script, { mode: 0o755 });
  const command = provided.handlerCommand({
    responsePath,
    isNetworkShared,
    codeDirectory: cwd,
    environmentDirectory: null,
    interpreter: null,
    handler: { runtime: 'provided', file: 'bootstrap', name: 'main' },
    function: { name: 'f', version: 1, memoryBytes: null },
  });
  assert.ok(command.ok);
  const [program, ...words] = command.value.words;
  const child = spawn(program, words, {
    cwd,
    detached: true,
    env: { PATH: process.env.PATH, ...command.value.variables },
  });
  const exited = once(child, 'exit');
  // A bootstrap that fails at once may have closed the pipe by now.
  child.stdin.on('error', () => {});
  child.stdin.end(
    encodeCall({ id: 'c1', event: Buffer.from('[1]'), traceparent: TRACE, variables: VARIABLES }, 1234),
  );
  return {
    cwd,
    exited,
    api: async (): Promise<string> => String(await once(child.stdout, 'data')).trim(),
    async result() {
      await exited;
      const response = await replayFrames([readFileSync(responsePath)], 'c1', 'default');
      assert.ok(response !== null);
      return 'value' in response ? JSON.parse(Buffer.from(response.value).toString()) : response.exception;
    },
    [Symbol.dispose]() {
      if (child.pid && child.exitCode === null) process.kill(-child.pid, 'SIGKILL');
      rmSync(cwd, { recursive: true });
    },
  };
}

/** The bridge may exit before it acknowledges its last response. */
async function post(url: string, body: string, trailers = {}): Promise<number | undefined> {
  const sent = request(url, { method: 'POST', agent: false }).on('error', () => {});
  sent.write(body);
  sent.addTrailers(trailers);
  const [response]: IncomingMessage[] = await once(sent.end(), 'response').catch(() => []);
  return response?.resume().statusCode;
}

test('the Runtime API bridge delivers a call with its context, and refuses out-of-place requests', async () => {
  using bridge = start(IDLE);
  const api = await bridge.api();
  const next = await fetch(`${api}/invocation/next`);
  assert.equal(await next.text(), '[1]');
  assert.deepEqual(
    ['aws-request-id', 'deadline-ms', 'trace-id'].map((name) => next.headers.get(`lambda-runtime-${name}`)),
    ['c1', '1234', 'Root=1-0af76519-16cd43dd8448eb211c80319c;Parent=b7ad6b7169203331;Sampled=1'],
  );
  assert.match(next.headers.get('lambda-runtime-invoked-function-arn') ?? '', /:function:f:live$/);
  assert.equal(await post(`${api}/invocation/other/response`, '1'), 400);
  assert.equal(await post(`${api}/init/error`, '{}'), 403);
  assert.equal(await post(`${api}/restore/error`, '{}'), 404);
  await post(`${api}/invocation/c1/response`, '2');
  assert.deepEqual([await bridge.result(), await bridge.exited], [2, [0, null]]);
});

test('the Runtime API bridge turns what a bootstrap posts into a value or an exception', async () => {
  const resultOf = async (action: string, body: string, trailers = {}) => {
    using bridge = start(IDLE);
    const api = await bridge.api();
    await (await fetch(`${api}/invocation/next`)).text();
    await post(`${api}/invocation/c1/${action}`, body, trailers);
    return await bridge.result();
  };
  assert.equal(await resultOf('response', ''), null);
  assert.equal(await resultOf('response', '2 "é"\\\n'), '2 "é"\\\n');
  for (const text of ['[INFO] done', '{name}', '"a" b', '[1,]', '{"a":1', '{"a":1]', '01', '"\\x"', ' '])
    assert.equal(await resultOf('response', text), text);
  for (const json of [' {"a" : [-1.5e+3, {}, [], true, null], "\\u00e9\\"": "é"}\n', '0', 'false'])
    assert.deepEqual(await resultOf('response', json), JSON.parse(json));
  assert.deepEqual(await resultOf('error', 'é'), { type: 'Runtime.Unknown', message: 'é', stack: '' });
  assert.equal(
    (await resultOf('response', '1'.repeat(MAX_VALUE_BYTES + 1))).type,
    'Function.ResponseSizeTooLarge',
  );
  assert.equal(
    (await resultOf('response', '1', { 'lambda-runtime-function-error-type': 'Cut' })).type,
    'Cut',
  );
});

test("on a shared network, the Runtime API bridge serves only the bootstrap's own processes", async () => {
  using bridge = start(
    `${ANNOUNCE}until [ -e go ]; do sleep 0.05; done\ncurl -s $api/invocation/c1/response -d "$(curl -s $api/invocation/next)"`,
    true,
  );
  await assert.rejects(fetch(`${await bridge.api()}/invocation/next`));
  writeFileSync(join(bridge.cwd, 'go'), '');
  assert.deepEqual(await bridge.result(), [1]);
});

test('a bootstrap that cannot start fails the call', async () => {
  using absent = start('#!/no/such/interpreter\n');
  assert.equal((await absent.result()).type, 'Runtime.InvalidEntrypoint');
  using failing = start(`${ANNOUNCE}curl -s $api/init/error -d '{"errorType":"Init"}'`);
  assert.equal((await failing.result()).type, 'Init');
  using lingering = start(`${ANNOUNCE}curl -s $api/init/error -d '{"errorType":"Init"}'\nexec sleep 600`);
  assert.deepEqual([(await lingering.result()).type, await lingering.exited], ['Init', [1, null]]);
  using exiting = start('#!/bin/sh\nexit 7\n');
  assert.deepEqual(await exiting.exited, [7, null]);
});

test('bootstrap detection ignores a set-up script, and refuses a program for another system', async () => {
  const detect = async (files: Record<string, string>) => {
    const found = await detectBootstrap(
      { paths: Object.keys(files), read: async (path) => Buffer.from(files[path] ?? '') },
      null,
    );
    return found.ok && found.value?.handler.name;
  };
  const app = { 'app.py': 'def handler(event, context): pass' };
  assert.equal(await detect({ ...app, bootstrap: '\x7fELF' }), 'bootstrap');
  assert.equal(await detect({ ...app, bootstrap: '#!/bin/sh\nrun $_HANDLER' }), 'app.handler');
  assert.equal(await detect({ ...app, bootstrap: '#!/bin/sh\npip install .' }), undefined);
  for (const line of ['trap error_handler ERR', 'python -c "sorted(a, key=lambda x: x)"'])
    assert.equal(await detect({ ...app, bootstrap: `#!/bin/sh\n${line}` }), undefined, line);
  assert.equal(await detect({ bootstrap: 'MZ' }), false);
  assert.equal(await detect({ bootstrap: '#!/bin/sh\r\n' }), false);
});
