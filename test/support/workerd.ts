/** Cloudflare's runtime workerd, installed from npm into the user's cache. It has no authentication, limits or sandbox. */
import { execFileSync, spawn } from 'node:child_process';
import { existsSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from './eventually.ts';
import { ownPort } from './own-port.ts';

const VERSION = '1.20261211.1';
const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'fsched', `workerd-${VERSION}`);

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

/** Serves one module, which can reach only loopback. */
export async function startWorkerd(stack: AsyncDisposableStack, source: string): Promise<{ url: string }> {
  const program = join(CACHE, 'node_modules/.bin/workerd');
  if (!existsSync(program))
    execFileSync('npm', ['install', '--prefix', CACHE, `workerd@${VERSION}`], { stdio: ['ignore', 2, 2] });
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
