/** Starts the systems under comparison, each with a function that doubles a number. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { createServer } from 'node:net';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import type { DaemonProcess } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import type { FunctionUser } from '../../support/function-user.ts';
import { listenOnFreePort } from '../../support/local-server.ts';
import { startNginx } from '../../support/nginx.ts';
import { CACHE, isProgram, runStep } from '../peers/tools.ts';
import { type Endpoint, EVENT, headersOf } from './wrk.ts';

export const HANDLERS = {
  'double.py': 'def handler(event):\n    return {"n": 2 * event["n"]}\n',
  'double.mjs': 'export const handler = async ({ n }) => ({ n: 2 * n });\n',
  // At a URL, the event describes an HTTP request.
  'web.py': 'import json\ndef handler(event):\n    return {"n": 2 * json.loads(event["body"])["n"]}\n',
  'web.mjs': 'export const handler = async ({ body }) => ({ n: 2 * JSON.parse(body).n });\n',
  'fetch.mjs':
    'export default { fetch: async (request) => Response.json({ n: 2 * (await request.json()).n }) };\n',
};

export const SERVER = `import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
createServer(async (request, response) => {
  const { n } = await json(request);
  response.setHeader('content-type', 'application/json').end(JSON.stringify({ n: 2 * n }));
}).listen(process.env.PORT, '127.0.0.1');
`;

/** Makes one call, and checks its result. */
export async function callOnce(endpoint: Endpoint): Promise<http.IncomingMessage> {
  const { url, ca } = endpoint;
  const options = { method: 'POST', headers: headersOf(endpoint), ca };
  const [response] = await once((ca ? https : http).request(url, options).end(EVENT), 'response');
  assert.deepEqual(await json(response), { n: 42 });
  return response;
}

export const endpointOf = (node: DaemonProcess, name = 'double'): Endpoint => ({
  url: `${node.rest}/functions/${name}/invoke`,
  token: node.apiToken,
});

export async function deploy(user: FunctionUser, file: string, ...flags: string[]): Promise<void> {
  user.write(HANDLERS);
  await user.ok('deploy', file, ...flags);
}

async function serve(
  stack: AsyncDisposableStack,
  program: string,
  args: string[] | ((port: number) => string[]),
): Promise<Endpoint> {
  const probe = createServer();
  const port = await listenOnFreePort(probe);
  await probe[Symbol.asyncDispose]();
  const child = spawn(program, typeof args === 'function' ? args(port) : args, {
    env: { ...process.env, PORT: String(port) },
    stdio: 'ignore',
  });
  stack.defer(async () => void (child.kill() && (await once(child, 'exit'))));
  const endpoint = { url: `http://127.0.0.1:${port}/` };
  await eventually(program, () => callOnce(endpoint).catch(() => null));
  return endpoint;
}

const GRANIAN_APP = `import json
async def app(scope, protocol):
    body = json.dumps({"n": 2 * json.loads(await protocol())["n"]})
    protocol.response_str(200, [("content-type", "application/json")], body)
`;

/** Starts Granian with its own interface, RSGI, and a worker per CPU. It has no authentication, limits or sandbox. */
export function startGranian(stack: AsyncDisposableStack): Promise<Endpoint> {
  const venv = join(CACHE, 'granian');
  const program = join(venv, 'bin/granian');
  if (!isProgram(program)) {
    runStep(['python3', '-m', 'venv', venv]);
    runStep([join(venv, 'bin/pip'), 'install', '--quiet', 'granian==2.8.*']);
  }
  writeFileSync(join(venv, 'double.py'), GRANIAN_APP);
  const flags = ['--interface', 'rsgi', '--workers', String(availableParallelism()), '--working-dir', venv];
  return serve(stack, program, (port) => [
    ...flags,
    '--host',
    '127.0.0.1',
    '--port',
    String(port),
    'double:app',
  ]);
}

/** Starts the web server outside fsched. */
const startServer = (stack: AsyncDisposableStack): Promise<Endpoint> =>
  serve(stack, process.execPath, ['--input-type=module', '--eval', SERVER]);

/** Starts the web server behind one nginx worker, which keeps its connections to the server open. */
export async function startProxiedServer(stack: AsyncDisposableStack): Promise<Endpoint> {
  const { host } = new URL((await startServer(stack)).url);
  const directives = 'proxy_http_version 1.1; proxy_set_header Connection "";';
  const http = `upstream backend { server ${host}; keepalive 32; }`;
  return { url: `${stack.use(await startNginx('http://backend', directives, { http })).url}/` };
}
