/** Starts the bridge to a web server. It runs without a sandbox, so the network is shared. */

import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { serverCommand } from '../../../../../node/code/runtimes/http/runtime.ts';
import {
  CALLS_DESCRIPTOR,
  type HandlerResponse,
  RESPONSES_DESCRIPTOR,
} from '../../../../../node/code/runtimes/protocol.ts';
import { Dialer } from '../../../../../node/worker/exec/resident/dialer.ts';
import { compileProgram } from '../../../../../node/worker/launcher/compile.ts';
import { Session } from '../../../../../node/worker/process/session.ts';
import type { HandlerException } from '../../../../../protocols/schema/function.ts';

/** The event selects the response. `raw` is written to the socket as Latin-1. */
export const SERVER = `
const waiting = [];
const server = require('node:http').createServer(async (request, response) => {
  if (request.url === '/echo') return request.pipe(response);
  if (request.url === '/forever') return response.on('close', () => console.log('closed')).write('first');
  const { raw, size, group, stop, exit } = await require('node:stream/consumers').json(request);
  if (exit) process.exit(exit);
  if (stop) server.close(), setInterval(() => {}, 1000), response.setHeader('connection', 'close');
  if (raw !== undefined) return request.socket.end(raw, 'latin1');
  if (size) return response.end('1'.repeat(size));
  if (group) return waiting.push(response) === group && waiting.splice(0).forEach((each, n) => each.end(String(n)));
  const { method, url, headers, socket } = request;
  response.end(JSON.stringify({ method, url, headers, port: socket.localPort, peer: socket.remotePort }));
}).listen(process.env.PORT, '127.0.0.1');
`;
/** Takes no request. See `stopListening`. */
export const IDLE_SERVER = `const server = require('node:net').createServer((socket) => socket.destroy());
server.listen(process.env.PORT, '127.0.0.1');
process.on('SIGUSR2', () => server.close(() => console.log('closed')));
console.log(process.pid);
setInterval(() => {}, 1000);`;
export const TRACE = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';

const programs = mkdtempSync(join(tmpdir(), 'fsched-dialer-'));
const WITH_DIALER = join(programs, 'with-dialer');
process.once('exit', () => rmSync(programs, { recursive: true }));
await compileProgram('cc', [join(import.meta.dirname, 'with-dialer.c')], WITH_DIALER);

/** Runs a command in a new network namespace, whose counters no other test changes. */
const IN_OWN_NETWORK = ['--map-root-user', '--net', 'sh', '-c', 'ip link set lo up && exec "$@"', '-'];
export const WITHOUT_NETWORK =
  spawnSync('unshare', [...IN_OWN_NETWORK, 'true']).status !== 0 && 'needs unshare, ip and user namespaces';

/** `bridge` replaces the built program. */
type Options = Partial<Parameters<typeof serverCommand>[0]> & {
  readonly bridge?: string;
  readonly hasOwnNetwork?: boolean;
};

export function start(source = SERVER, program = process.execPath, env = {}, options: Options = {}) {
  const directory = mkdtempSync(join(tmpdir(), `fsched-${'long'.repeat(30)}-`));
  writeFileSync(join(directory, 'server.cjs'), source);
  const command = serverCommand(
    {
      codeDirectory: directory,
      environmentDirectory: null,
      interpreter: null,
      responsePath: null,
      isNetworkShared: true,
      handler: { runtime: 'http', file: 'server.cjs', name: 'server', eventPath: '/events?a=1' },
      function: { name: 'f', version: 1, memoryBytes: null },
      ...options,
    },
    [program, 'server.cjs'],
  );
  assert.ok(command.ok);
  const [bridge, ...words] = command.value.words;
  const dialerPath = join(directory, 'dialer');
  const stdio = ['ignore', 'pipe', 'ignore', 'ignore', 'ignore', 'pipe', 'pipe'] as const;
  const [file = '', ...args] = [
    ...(options.hasOwnNetwork ? ['unshare', ...IN_OWN_NETWORK] : []),
    ...(options.processType ? [] : [WITH_DIALER, dialerPath]),
    options.bridge ?? bridge,
    ...words,
  ];
  const child = spawn(file, args, {
    cwd: directory,
    detached: true,
    env,
    stdio: [...stdio],
  });
  const started = Promise.withResolvers<HandlerException | null>();
  const retired = Promise.withResolvers<void>();
  let isRetired = false;
  const faults: string[] = [];
  const session = new Session(
    { tenant: 'default' },
    {
      onReady: () => started.resolve(null),
      onFault({ error }) {
        faults.push(error.type);
        started.resolve(error);
      },
      onRetire() {
        isRetired = true;
        retired.resolve();
      },
      onOutput() {},
    },
  );
  const calls = (child.stdio.at(CALLS_DESCRIPTOR) as Duplex).on('error', () => {}).resume();
  session.connect({ send: (frame) => calls.write(frame), drainOutput() {}, unreadBytes: () => 0 });
  child.stdio.at(RESPONSES_DESCRIPTOR)?.on('data', (bytes) => session.onResponse(bytes));
  const closed = once(child, 'close').finally(() => session.close());
  let dialer: Dialer | undefined;
  const open = (hasSideEffects = false) => {
    dialer ??= new Dialer(dialerPath);
    return dialer.open(hasSideEffects);
  };
  async function connect() {
    const opened = await open();
    const server = opened.ok ? opened.value : assert.fail(opened.error.cause);
    return { ...server, socket: server.attach() };
  }
  /** Sends a line on a new connection, and returns the response, or else the request's fate. */
  async function send(line: string) {
    const opened = await open(line.startsWith('POST'));
    if (!opened.ok) return opened.error.fate;
    const socket = opened.value.attach();
    let response = '';
    socket.on('data', (bytes) => (response += bytes)).write(`${line}\n`);
    const code = await once(socket, 'end').then(
      () => undefined,
      (error) => error.code,
    );
    const outcome = response || (await opened.value.explain(code, 0));
    socket.destroy();
    opened.value.close();
    return outcome;
  }
  let count = 0;
  return {
    directory,
    dialerPath,
    connect,
    send,
    closed,
    faults,
    stdout: child.stdout as Duplex,
    started: started.promise,
    retired: retired.promise,
    isRetired: () => isRetired,
    /** Makes `IDLE_SERVER` close its port once it is ready. */
    async stopListening() {
      const [pid] = await once(this.stdout, 'data');
      assert.equal(await started.promise, null);
      process.kill(Number(pid), 'SIGUSR2');
      await once(this.stdout, 'data');
    },
    /** Returns the call's value, the type of its exception, `lost` or `unread`. */
    async call(event: object) {
      const { promise, resolve } = Promise.withResolvers<HandlerResponse | string>();
      session.submit({
        id: `c${count++}`,
        event: Buffer.from(JSON.stringify(event)),
        traceparent: TRACE,
        onSend: () => 1234,
        onOutput() {},
        onLost: resolve,
        onResponse: resolve,
      });
      const response = await promise;
      if (typeof response === 'string') return response === 'read' ? 'lost' : response;
      return 'value' in response
        ? JSON.parse(Buffer.from(response.value).toString())
        : response.exception.type;
    },
    async [Symbol.asyncDispose]() {
      if (child.pid && child.exitCode === null) process.kill(-child.pid, 'SIGKILL');
      dialer?.close();
      await closed;
      rmSync(directory, { recursive: true });
    },
  };
}
