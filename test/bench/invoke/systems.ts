/** Starts the systems under comparison, each with a function that doubles a number. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import type { DaemonProcess } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import type { FunctionUser } from '../../support/function-user.ts';
import { CACHE, isProgram, runStep } from '../peers/tools.ts';
import type { Endpoint } from './wrk.ts';

const HANDLERS = {
  'double.py': 'def handler(event):\n    return {"n": 2 * event["n"]}\n',
  'double.mjs': 'export const handler = async ({ n }) => ({ n: 2 * n });\n',
};

export async function callOnce({ url, token }: Endpoint): Promise<Response> {
  const headers = { 'content-type': 'application/json', authorization: `Bearer ${token}` };
  const response = await fetch(url, { method: 'POST', headers, body: '{"n":21}' });
  assert.deepEqual(await response.json(), { n: 42 });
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

export async function serve(
  stack: AsyncDisposableStack,
  program: string,
  args: string[] | ((port: number) => string[]),
  env = {},
): Promise<Endpoint> {
  const probe = createServer().listen(0, '127.0.0.1');
  await once(probe, 'listening');
  const { port } = probe.address() as AddressInfo;
  await probe[Symbol.asyncDispose]();
  const child = spawn(program, typeof args === 'function' ? args(port) : args, {
    env: { ...process.env, ...env, PORT: String(port) },
    stdio: 'ignore',
  });
  stack.defer(async () => void (child.kill() && (await once(child, 'exit'))));
  const endpoint = { url: `http://127.0.0.1:${port}/` };
  await eventually(program, () => callOnce(endpoint).catch(() => null));
  return endpoint;
}

export function startFramework(stack: AsyncDisposableStack, env = {}): Promise<Endpoint> {
  const venv = join(CACHE, 'functions-framework');
  const [program, source] = [join(venv, 'bin/functions-framework'), join(venv, 'main.py')];
  if (!isProgram(program)) {
    runStep(['python3', '-m', 'venv', venv]);
    runStep([join(venv, 'bin/pip'), 'install', '--quiet', 'functions-framework==3.*']);
  }
  writeFileSync(source, 'def handler(request):\n    return {"n": 2 * request.get_json()["n"]}\n');
  return serve(stack, program, ['--target', 'handler', '--source', source, '--host', '127.0.0.1'], env);
}

const WORKERD_VERSION = '1.20261211.1';
const workerdConfig = (port: number): string => `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [(name = "main", worker = (modules = [(name = "w", esModule = embed "w.js")], compatibilityDate = "2026-01-01"))],
  sockets = [(name = "http", address = "127.0.0.1:${port}", http = (), service = "main")],
);
`;

/** Starts workerd: one V8 isolate in one process, without authentication, limits or a process sandbox. */
export function startWorkerd(stack: AsyncDisposableStack): Promise<Endpoint> {
  const folder = join(CACHE, 'workerd');
  const program = join(folder, 'node_modules/.bin/workerd');
  if (!isProgram(program)) runStep(['npm', 'install', '--prefix', folder, `workerd@${WORKERD_VERSION}`]);
  const handler = 'async fetch(request) { return Response.json({ n: 2 * (await request.json()).n }); }';
  writeFileSync(join(folder, 'w.js'), `export default { ${handler} };\n`);
  return serve(stack, program, (port) => {
    writeFileSync(join(folder, 'config.capnp'), workerdConfig(port));
    return ['serve', join(folder, 'config.capnp')];
  });
}
