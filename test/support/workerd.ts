/** Cloudflare's runtime workerd, installed from npm into the user's cache. It has no authentication, limits or sandbox. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { writeFiles } from './builders/directories.ts';
import { eventually } from './eventually.ts';
import { ownPort } from './own-port.ts';

const VERSION = '1.20261211.1';
const WRANGLER_VERSION = '4.180.0';
const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'fsched');

const configOf = (port: number) => `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [
    (name = "main", worker = (
      modules = [(name = "w", esModule = embed "w.js")],
      compatibilityDate = "2026-01-01",
      compatibilityFlags = ["enable_request_signal"],
    )),
    (name = "internet", network = (allow = ["local"])),
  ],
  sockets = [(name = "http", address = "127.0.0.1:${port}", http = (forwardedProtoHeader = "X-Forwarded-Proto"), service = "main")],
);
`;

const accepts = (port: number) =>
  new Promise<boolean>((resolve) => {
    const socket = connect(port, '127.0.0.1', () => resolve(Boolean(socket.destroy())));
    socket.on('error', () => resolve(false));
  });

function installed(name: string, version: string): string {
  const directory = join(CACHE, `${name}-${version}`);
  const program = join(directory, 'node_modules/.bin', name);
  if (!existsSync(program))
    execFileSync('npm', ['install', '--prefix', directory, `${name}@${version}`], {
      stdio: ['ignore', 2, 2],
    });
  return program;
}

/** Serves a Worker's project with Wrangler, which adds Cloudflare's own router and server of assets to workerd. */
export async function startWrangler(
  stack: AsyncDisposableStack,
  files: Record<string, string>,
): Promise<{ url: string }> {
  const program = installed('wrangler', WRANGLER_VERSION);
  const { path } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'fsched-wrangler-')));
  const port = await ownPort();
  const flags = ['--ip', '127.0.0.1', '--port', String(port), '--inspector-port', String(await ownPort())];
  // These stop its requests to Cloudflare and npm.
  const offline = {
    WRANGLER_SEND_METRICS: 'false',
    WRANGLER_HIDE_BANNER: 'true',
    CLOUDFLARE_CF_FETCH_ENABLED: 'false',
  };
  const child = spawn(program, ['dev', '--local', ...flags], {
    cwd: writeFiles(join(path, 'project'), files),
    env: { PATH: process.env.PATH, HOME: path, ...offline },
    stdio: 'ignore',
    detached: true,
  });
  const exited = once(child, 'exit');
  stack.defer(async () => {
    process.kill(-Number(child.pid), 'SIGKILL');
    await exited;
  });
  await eventually('Wrangler', () => accepts(port));
  return { url: `http://127.0.0.1:${port}/` };
}

/** Serves one module, which can reach only loopback. */
export async function startWorkerd(stack: AsyncDisposableStack, source: string): Promise<{ url: string }> {
  const program = installed('workerd', VERSION);
  const { path } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'fsched-workerd-')));
  const port = await ownPort();
  writeFileSync(join(path, 'w.js'), source);
  writeFileSync(join(path, 'config.capnp'), configOf(port));
  // On SIGTERM, it waits for its connections.
  const child = spawn(program, ['serve', join(path, 'config.capnp')], { stdio: 'ignore' });
  stack.defer(() => void child.kill('SIGKILL'));
  await eventually('workerd', () => accepts(port));
  return { url: `http://127.0.0.1:${port}/` };
}
