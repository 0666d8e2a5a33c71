/**
 * A simulated process. It evaluates a CommonJS file with a small part of Node, in virtual time:
 *
 *     process.env, process.argv, process.exit    `process.env.NODE_NAME` is the name of the node
 *     console.log, console.error, setTimeout
 *     spin()                                     uses a CPU from now on, until the returned function is called
 *     require('node:fs')                         reads secrets in $FSCHED_SECRETS_DIR, and reads and writes volumes
 *
 * A handler gets `(event, context)`. A web server exports `handler` too, which gets `{ method, target }` and returns
 * `{ status, body }`.
 */
import fs from 'node:fs';
import { join } from 'node:path';
import { format } from 'node:util';
import type { Clock } from '../../../../node/base/lib/ports.ts';
import type { LaunchSpec, ProcessEnd } from '../../../../node/worker/process/launch.ts';
import type { ProcessSample } from '../../../../node/worker/process/process-port.ts';
import type { OutputStream } from '../../../../protocols/schema/attempt.ts';
import type { HandlerException } from '../../../../protocols/schema/function.ts';
import { variableOf } from '../../../../protocols/schema/secret.ts';
import { ProcessClock } from './process-clock.ts';

/** What a function's code can see when it is loaded, and at each call. */
export interface Execution extends Pick<ProcessSetup, 'launch' | 'mounts'> {
  readonly source: string;
  readonly variables: Readonly<Record<string, string>>;
  /** The event as JSON, a request's body or else its target, or a command's arguments. Empty if there is none. */
  readonly input: string;
  /** The id of the run or call, if the code is told it. */
  readonly id: string | undefined;
}

export interface ProcessSetup {
  readonly launch: LaunchSpec;
  readonly pid: number;
  readonly nodeName: string;
  /** The directories of its volumes, by their paths in the sandbox. */
  readonly mounts: ReadonlyMap<string, string>;
  readonly clock: Clock;
  readonly kill: AbortSignal;
  readonly onExecution: (execution: Execution) => void;
}

type Handler = (event: unknown, context: object) => unknown;
export type Result = { readonly json: string } | { readonly exception: HandlerException };

const SECRETS = '/run/secrets';
const EXITED = Symbol('process.exit');

export function exceptionOf(error: unknown): HandlerException {
  const { name = 'Error', message = String(error) } = Object(error);
  return { type: name, message, stack: `${name}: ${message}` };
}

export class SimulatedProcess {
  readonly isolation = {
    user: 'nobody',
    limits: 'cgroup',
    sandbox: 'none',
    network: false,
    pinned: true,
  } as const;
  readonly launch: LaunchSpec;
  readonly pid: number;
  readonly cpus: readonly number[];
  readonly preparedAtMs: number;
  readonly startedAtMs: number;
  readonly clock: ProcessClock;
  readonly #end = Promise.withResolvers<ProcessEnd>();
  readonly ended = this.#end.promise;
  hasEnded = false;
  protected readonly setup: ProcessSetup;
  readonly #output = { stdout: '', stderr: '' };
  #exports: Record<string, Handler> = {};
  #loaded: Pick<Execution, 'source' | 'variables'> = { source: '', variables: {} };
  #timers = 0;
  readonly #spins: { readonly fromMs: number; untilMs?: number }[] = [];

  constructor(setup: ProcessSetup) {
    this.setup = setup;
    this.launch = setup.launch;
    this.pid = setup.pid;
    this.cpus = setup.launch.cpus;
    this.clock = new ProcessClock(setup.clock, 0);
    this.preparedAtMs = setup.clock.nowMs();
    this.startedAtMs = this.preparedAtMs;
    setup.kill.addEventListener('abort', () =>
      this.exit({ exitStatus: 137, signal: 'SIGKILL', killed: true }),
    );
  }

  output(stream: OutputStream, offset: number): Uint8Array {
    return Buffer.from(this.#output[stream]).subarray(offset);
  }

  sample(): ProcessSample | null {
    const nowMs = this.clock.monotonicMs();
    const cpuMs = this.#spins.reduce((sum, { fromMs, untilMs = nowMs }) => sum + untilMs - fromMs, 0);
    return this.hasEnded ? null : { cpuMs, queuedMs: 0, memoryBytes: 0, isRunnable: false };
  }

  print(stream: OutputStream, text: string): void {
    this.#output[stream] += text;
  }

  terminate(): boolean {
    this.setup.clock.after(1, () => this.exit({ exitStatus: 143, signal: 'SIGTERM', terminated: true }));
    return !this.hasEnded;
  }

  exit(end: Partial<ProcessEnd> = {}): void {
    const { launch, clock } = this.setup;
    const captured = (stream: OutputStream) => {
      const bytes = this.output(stream, 0);
      return {
        bytes: bytes.subarray(0, launch.outputLimitBytes),
        truncated: bytes.length > launch.outputLimitBytes,
      };
    };
    this.hasEnded = true;
    this.clock.end();
    this.#end.resolve({
      exitStatus: 0,
      signal: null,
      killed: false,
      executionTimeNs: (clock.nowMs() - this.startedAtMs + 1) * 1e6,
      usage: null,
      stdout: captured('stdout'),
      stderr: captured('stderr'),
      outOfMemoryAtBytes: null,
      overDisk: null,
      isGone: true,
      ...end,
    });
  }

  /** Runs a program, which ends when it has no timers left. */
  run(source: string, variables: Readonly<Record<string, string>>, argv: readonly string[]): void {
    this.#timers += 1;
    this.#guarded(() => this.load(source, variables, argv));
    this.#afterTimer();
  }

  /** @throws what the file throws */
  load(source: string, variables: Readonly<Record<string, string>> = {}, argv: readonly string[] = []): void {
    const { launch, nodeName } = this.setup;
    const { environment = [], secrets } = launch.process;
    const env = {
      ...Object.fromEntries(environment.map(({ name, value }) => [name, value])),
      ...Object.fromEntries(
        secrets.map(({ name, value }) => [variableOf(name) ?? '', String(Buffer.from(value))]),
      ),
      ...variables,
      FSCHED_SECRETS_DIR: SECRETS,
      NODE_NAME: nodeName,
    };
    const exit = (exitStatus = 0): never => {
      this.exit({ exitStatus });
      throw EXITED;
    };
    const printer =
      (stream: OutputStream) =>
      (...words: unknown[]) =>
        this.print(stream, `${format(...words)}\n`);
    const globals = {
      exports: this.#exports,
      process: { env, exit, argv: ['node', ...argv], pid: this.pid },
      console: { log: printer('stdout'), error: printer('stderr') },
      spin: () => {
        const spin = { fromMs: this.clock.monotonicMs() };
        this.#spins.push(spin);
        return () => Object.assign(spin, { untilMs: this.clock.monotonicMs() });
      },
      require: () => this.#files(),
      setTimeout: (task: () => void, ms: number) => {
        this.#timers += 1;
        this.clock.after(ms, () => {
          this.#guarded(task);
          this.#afterTimer();
        });
      },
    };
    this.#loaded = { source, variables: env };
    const words =
      launch.job.kind === 'command' ? argv.slice(1).filter((word) => !word.endsWith('main.js')) : [];
    this.#observe(variables.FSCHED_PARAMETERS ?? words.join(' '), variables.FSCHED_RUN_ID);
    new Function(...Object.keys(globals), source)(...Object.values(globals));
  }

  async call(
    event: unknown,
    requestId: string,
    variables: Readonly<Record<string, string>> = {},
    input = JSON.stringify(event),
  ): Promise<Result> {
    this.#observe(input, requestId);
    const { deployment, function: own } = this.setup.launch.process;
    const context = { requestId, functionName: own?.name, functionVersion: String(own?.version), variables };
    try {
      const handler = this.#exports[deployment?.handler?.name ?? ''] ?? this.#exports.handler;
      return { json: JSON.stringify((await handler?.(event, context)) ?? null) };
    } catch (error) {
      return { exception: exceptionOf(error) };
    }
  }

  #observe(input: string, id: string | undefined): void {
    const { launch, mounts, onExecution } = this.setup;
    onExecution({ ...this.#loaded, launch, mounts, input, id: id || undefined });
  }

  #guarded(task: () => void): void {
    try {
      task();
    } catch (error) {
      if (error === EXITED) return;
      this.print('stderr', `${exceptionOf(error).stack}\n`);
      this.exit({ exitStatus: 1 });
    }
  }

  #afterTimer(): void {
    const { job, process } = this.setup.launch;
    const isProgram = job.kind === 'command' || !process.deployment?.handler;
    this.clock.after(1, () => --this.#timers === 0 && isProgram && this.exit());
  }

  #files() {
    const { mounts, launch } = this.setup;
    const inVolume = (path: string): string => {
      const [target = '', source] = [...mounts].find(([each]) => path.startsWith(`${each}/`)) ?? [];
      if (source === undefined || this.hasEnded) throw new Error(`ENOENT: ${path}`);
      return join(source, path.slice(target.length));
    };
    const secret = (path: string) => launch.process.secrets.find(({ name }) => path === `${SECRETS}/${name}`);
    return {
      existsSync: (path: string) =>
        secret(path) !== undefined || (mounts.size > 0 && fs.existsSync(inVolume(path))),
      readFileSync: (path: string) =>
        String(Buffer.from(secret(path)?.value ?? fs.readFileSync(inVolume(path)))),
      writeFileSync: (path: string, text: string) => fs.writeFileSync(inVolume(path), text),
    };
  }
}
