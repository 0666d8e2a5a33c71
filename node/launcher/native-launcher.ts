/** The client of `launcher.c`, a small process that starts programs so that the daemon need not fork. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import { getSystemErrorMessage } from 'node:util';
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import type { Logger } from '../lib/ports.ts';
import { startProcess } from '../os/start-process.ts';
import {
  type Answer,
  AnswerReader,
  askFrames,
  closeFrame,
  type Ending,
  goFrame,
  killFrame,
  type ProgramOrder,
  policyFrame,
  type Refusal,
  startFrames,
  terminateFrame,
  VERSION,
} from './frames.ts';
import { KeptOutput } from './kept-output.ts';

/** The launcher's descriptor for the socket to the daemon. */
const CHANNEL = 3;

/** A message that concerns one program. */
type OfProgram = Exclude<Answer, { kind: 'version' | 'unstaged' }>;

/** A handle for a program that the launcher starts. */
export class NativeProgram {
  readonly stdout = new KeptOutput();
  readonly stderr = new KeptOutput();
  readonly #ready = Promise.withResolvers<Outcome<number, Refusal>>();
  readonly #begun = Promise.withResolvers<Outcome<void, Refusal>>();
  readonly #warmed = Promise.withResolvers<boolean>();
  readonly #ended = Promise.withResolvers<Ending | null>();
  readonly #id: number;
  readonly #say: (frame: Buffer) => void;
  readonly #onPipes: ProgramOrder['onPipes'];

  constructor(id: number, say: (frame: Buffer) => void, onPipes?: ProgramOrder['onPipes']) {
    this.#onPipes = onPipes;
    this.#id = id;
    this.#say = say;
  }

  /** Resolves with the pid once only the exec remains. */
  get ready(): Promise<Outcome<number, Refusal>> {
    return this.#ready.promise;
  }

  /** Resolves after the exec. */
  get begun(): Promise<Outcome<void, Refusal>> {
    return this.#begun.promise;
  }

  /** Resolves with true when a warm program has warmed up, or with false if it ends first. */
  get warmed(): Promise<boolean> {
    return this.#warmed.promise;
  }

  /** Resolves with null if the launcher exited and the outcome is unknown. Never settles after a failed start. */
  get ended(): Promise<Ending | null> {
    return this.#ended.promise;
  }

  /** Lets a held program exec. */
  go(): void {
    this.#say(goFrame(this.#id));
  }

  /** Resumes a warm program with its request. */
  ask(request: string, input: string | null): void {
    this.#say(askFrames(this.#id, request, input));
  }

  /** Kills the program and its descendants. If it has not started yet, the start fails. */
  kill(): void {
    this.#say(killFrame(this.#id));
  }

  /** Sends SIGTERM to every process in its sandbox, or to its process group if it has no sandbox. */
  terminate(): void {
    this.#say(terminateFrame(this.#id));
  }

  hear(answer: OfProgram): void {
    if (answer.kind === 'ready') this.#ready.resolve(succeed(answer.pid));
    else if (answer.kind === 'begun') this.#begun.resolve(succeed(undefined));
    else if (answer.kind === 'warm') this.#warmed.resolve(true);
    else if (answer.kind === 'refused') this.#refuse(answer.refusal);
    else if (answer.kind === 'ended') this.#end(answer.ending);
    else if (answer.kind === 'pipes') {
      this.#onPipes?.(answer.descriptors.map((fd) => `/proc/${answer.pid}/fd/${fd}`));
      this.#say(closeFrame(answer.descriptors));
    } else this[answer.kind].append(answer.bytes);
  }

  /** Called when the launcher has exited. */
  lose(): void {
    this.#end(null);
  }

  /** A program ends without having started if its init process was killed. That counts as a failed start. */
  #end(ending: Ending | null): void {
    this.#refuse({ step: 'fork', errno: 0 });
    this.#ended.resolve(ending);
  }

  #refuse(refusal: Refusal): void {
    this.#ready.resolve(fail(refusal));
    this.#begun.resolve(fail(refusal));
    this.#warmed.resolve(false);
  }
}

export class NativeLauncher implements AsyncDisposable {
  readonly path: string;
  readonly #logger: Logger;
  readonly #programs = new Map<number, NativeProgram>();
  #helper: Promise<Outcome<Duplex, string>> | null = null;
  #child: ChildProcess | null = null;
  #last = 0;
  #trouble: string | null = null;
  #slowness: string | null = null;

  /** @param path the launcher's executable */
  constructor(path: string, logger: Logger) {
    this.path = path;
    this.#logger = logger;
  }

  /** Why no program can be started, or null if no problem is known. */
  get trouble(): string | null {
    return this.#trouble;
  }

  /** Why sandboxes are slow to build. Null if they are not, or if none has been built yet. */
  get slowness(): string | null {
    return this.#slowness;
  }

  /** Starts the launcher unless it is running. A failure gives the reason. */
  async open(): Promise<Outcome<void, string>> {
    const helper = await this.#connect();
    return helper.ok ? succeed(undefined) : helper;
  }

  async start(order: ProgramOrder): Promise<Outcome<NativeProgram, string>> {
    const helper = await this.#connect();
    if (!helper.ok) return helper;
    const channel = helper.value;
    this.#last = (this.#last + 1) % 2 ** 32;
    const id = this.#last;
    const program = new NativeProgram(
      id,
      (frame) => {
        if (channel.writable) channel.write(frame);
      },
      order.onPipes,
    );
    this.#programs.set(id, program);
    channel.write(startFrames(id, order));
    return succeed(program);
  }

  /**
   * Runs a test program without input or output, and succeeds if it exits with 0. The error is null if it exited
   * otherwise or the launcher is gone.
   */
  async tries(
    isolated: Pick<ProgramOrder, 'words' | 'directory' | 'user' | 'cpus' | 'limits' | 'view' | 'filter'>,
    environment: ProgramOrder['environment'],
    groupFile: string | null = null,
  ): Promise<Outcome<void, Refusal | null>> {
    const nothing = { input: null, outputLimitBytes: 0, groupFile, file: null };
    const own = { environment, ...nothing, isRemoved: false, isHeld: false, isWarm: false, countsFile: null };
    const started = await this.start({ ...isolated, ...own });
    if (!started.ok) return fail(null);
    const begun = await started.value.begun;
    if (!begun.ok) return begun;
    return (await started.value.ended)?.exitStatus === 0 ? succeed(undefined) : fail(null);
  }

  /**
   * Sets the scheduling policy of threads (sched_setscheduler(2)), which Node cannot do. Failures are not reported.
   * @param uid the effective user to do it as; null: the daemon's
   */
  setPolicy(tids: readonly number[], policy: number, uid: number | null): void {
    const channel = this.#child?.stdio[CHANNEL] as Duplex | undefined;
    if (channel?.writable) channel.write(policyFrame(tids, policy, uid));
  }

  /** Stops the launcher and all its programs. */
  async [Symbol.asyncDispose](): Promise<void> {
    const helper = await this.#helper;
    const child = this.#child;
    if (helper?.ok !== true || child === null) return;
    const exited = child.exitCode === null && child.signalCode === null ? once(child, 'exit') : null;
    helper.value.end();
    await exited;
  }

  #connect(): Promise<Outcome<Duplex, string>> {
    this.#helper ??= this.#begin().then((helper) => {
      if (!helper.ok) this.#helper = null;
      this.#trouble = helper.ok ? null : `no program can be started: ${helper.error}`;
      return helper;
    });
    return this.#helper;
  }

  async #begin(): Promise<Outcome<Duplex, string>> {
    // Use a new session, so that Ctrl-C in the daemon's terminal does not reach the programs.
    const options = {
      cwd: '/',
      env: {},
      detached: true,
      stdio: ['ignore', 'ignore', 'ignore', 'pipe'],
    } as const;
    const started = await startProcess(() => spawn(this.path, [], { ...options, stdio: [...options.stdio] }));
    if (!started.ok) return fail(`${this.path} can't be started: ${started.error.message}`);
    const child = started.value;
    const channel = child.stdio[CHANNEL] as Duplex;
    const greeting = Promise.withResolvers<number | null>();
    const reader = new AnswerReader();
    channel.on('error', () => undefined);
    channel.on('data', (chunk: Buffer) => {
      for (const answer of reader.read(chunk)) {
        if (answer.kind === 'version') greeting.resolve(answer.version);
        else if (answer.kind === 'unstaged') this.#slowDown(answer.errno);
        else this.#hear(answer);
      }
    });
    // `close` follows the last message, whereas the child's `exit` may precede it.
    channel.once('close', () => {
      greeting.resolve(null);
      this.#lose(child);
    });
    const version = await greeting.promise;
    if (version === VERSION) {
      this.#child = child;
      return succeed(channel);
    }
    channel.destroy();
    return fail(version === null ? `${this.path} doesn't run here` : `${this.path} has a different version`);
  }

  /** Warns only once, although the launcher keeps retrying the template. */
  #slowDown(errno: number): void {
    if (this.#slowness !== null) return;
    this.#slowness = `each sandbox is built from scratch, which takes a few milliseconds, because the shared mount template is unavailable (${getSystemErrorMessage(-errno)})`;
    this.#logger.warn({}, this.#slowness);
  }

  #hear(answer: OfProgram): void {
    const program = this.#programs.get(answer.id);
    if (answer.kind === 'refused' || answer.kind === 'ended') this.#programs.delete(answer.id);
    program?.hear(answer);
  }

  #lose(child: ChildProcess): void {
    if (this.#child !== child) return;
    this.#helper = null;
    this.#child = null;
    const lost = [...this.#programs.values()];
    this.#programs.clear();
    if (lost.length > 0)
      this.#logger.error({ programs: lost.length }, 'the launcher exited, which stopped its programs');
    for (const program of lost) program.lose();
  }
}
