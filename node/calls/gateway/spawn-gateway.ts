/** Starts a gateway: as a child process, with Node's IPC channel, which can carry sockets, or inside the daemon. */

import { fork } from 'node:child_process';
import { Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import { VERSION } from '../../base/lib/version.ts';
import type { GatewayDependencies } from './child/gateway.ts';
import { runGateway } from './child/run-gateway.ts';
import type { GatewayEnd, SpawnGateway } from './gateway-link.ts';
import type { FromGateway } from './messages.ts';

const PROGRAM = import.meta.url.endsWith('.ts') ? './child/gateway-worker.ts' : './gateway-worker.js';
/** The variables that configure the export of spans, and Node's compile cache. */
const INHERITED = /^(OTEL_.*|NODE_(EXTRA_CA_CERTS|COMPILE_CACHE)|SSL_CERT_(FILE|DIR))$/;
const GC_FLAGS = [
  // Large bodies count against the heap's limit. With a small heap, every second one would cause a major collection.
  '--heap-growing-percent=400',
  // Only the event loop has a raised priority, and it would wait for helper threads that tenants have preempted.
  '--single-threaded-gc',
];
const STDERR_CHARS = 2000;

export const spawnGateway: SpawnGateway = (onMessage) => {
  const child = fork(fileURLToPath(new URL(PROGRAM, import.meta.url)), [VERSION], {
    serialization: 'advanced',
    execArgv: GC_FLAGS,
    env: {
      ...Object.fromEntries(Object.entries(process.env).filter(([name]) => INHERITED.test(name))),
      MALLOC_ARENA_MAX: '2',
    },
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
  let stderr = '';
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-STDERR_CHARS);
  });
  child.on('message', (messages: readonly FromGateway[]) => messages.forEach(onMessage));
  /** A socket stays open, and keeps its server from closing, until it has been sent. */
  const moving = new Set<Socket>();
  child.once('close', () => {
    for (const socket of moving) socket.destroy();
  });
  return {
    exited: new Promise((resolve) => {
      child.on('error', (error) => resolve({ isClean: false, cause: error.message }));
      child.once('close', (status, signal) =>
        resolve({ isClean: status === 0, cause: `${signal ?? `status ${status}`} ${stderr}`.trim() }),
      );
    }),
    send(messages, handle): void {
      // Send only a socket's handle. If the child has no free descriptor, Node sends a socket again, gets two
      // acknowledgements for it, and ends this process with a failed assertion.
      const socket = handle instanceof Socket ? handle : null;
      if (socket !== null) moving.add(socket);
      const bare = socket === null ? handle : (socket as Socket & { readonly _handle?: object })._handle;
      const release = (): void => void (socket && moving.delete(socket.destroy()));
      // A write fails only if the child is gone, which `exited` reports.
      if (child.connected) child.send(messages, bare as Socket | undefined, {}, release);
      else release();
    },
    kill: () => void child.kill('SIGKILL'),
  };
};

/** Its code is loaded with the daemon, because an upgrade may have replaced the files by the time that it is needed. */
export const gatewayInDaemon =
  (overrides?: Partial<GatewayDependencies>): SpawnGateway =>
  (onMessage) => {
    const exited = Promise.withResolvers<GatewayEnd>();
    const gateway = runGateway({
      send: (messages) => messages.forEach(onMessage),
      unsentBatches: () => 0,
      daemonPid: process.pid,
      onEnd: (failure) => exited.resolve({ isClean: !failure, cause: failure ?? 'status 0' }),
      overrides,
    });
    return {
      exited: exited.promise,
      send: gateway.receive,
      kill: gateway.stop,
    };
  };
