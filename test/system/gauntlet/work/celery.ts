/** Celery from PyPI, its broker and a producer of jobs. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, mkdtempSync, renameSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream';
import { startRedis } from '../../../support/redis.ts';
import { SERVICE_ADDRESSES } from '../networks.ts';

const VERSION = '5.5.3';
const PACKAGES = join(homedir(), '.cache', 'fsched-gauntlet', `celery-${VERSION}`);
const PORT = 6379;
export const BROKER_ADDRESS = SERVICE_ADDRESSES[2];
export const BROKER_URL = `redis://${BROKER_ADDRESS}:${PORT}`;

/** Installs the packages once. Call this before entering the namespaces, which reach no registry. */
export function installCelery(): void {
  if (existsSync(PACKAGES)) return;
  mkdirSync(dirname(PACKAGES), { recursive: true });
  const target = mkdtempSync(PACKAGES);
  const options = ['--quiet', '--no-compile', '--no-warn-conflicts', '--target', target];
  execFileSync('python3', ['-m', 'pip', 'install', ...options, `celery[redis]==${VERSION}`], {
    stdio: 'inherit',
  });
  renameSync(target, PACKAGES);
}

/** Writes the project with its packages into `directory`, and starts its broker and producer. */
export async function startCelery(directory: string, stack: AsyncDisposableStack) {
  for (const source of [PACKAGES, join(import.meta.dirname, 'project')])
    cpSync(source, directory, { recursive: true });
  const redis = stack.use(await startRedis());
  // Redis listens on loopback, so the nodes' namespaces reach it through a relay.
  const sockets = new Set<Socket>();
  const relay = createServer((socket) => {
    sockets.add(socket);
    pipeline(socket, connect(Number(new URL(redis.url).port), '127.0.0.1'), socket, () =>
      sockets.delete(socket),
    );
  });
  const disconnectWorkers = (): void => {
    for (const socket of sockets) socket.destroy();
  };
  stack.defer(() => void relay.close());
  stack.defer(disconnectWorkers);
  await once(relay.listen(PORT, BROKER_ADDRESS), 'listening');
  const producer = spawn('python3', ['-B', 'tasks.py'], {
    cwd: directory,
    env: { ...process.env, BROKER: redis.url },
    stdio: ['pipe', 'ignore', 'inherit'],
  });
  stack.defer(() => void producer.kill('SIGKILL'));
  return { disconnectWorkers, queue: (id: string): void => void producer.stdin.write(`${id}\n`) };
}
export type Celery = Awaited<ReturnType<typeof startCelery>>;
