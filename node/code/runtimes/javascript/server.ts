/** Loads the handler once, and then serves calls until the end of input. */
import { AsyncLocalStorage, executionAsyncResource } from 'node:async_hooks';
import { type Channel, MAX_LOG_FRAME_BYTES, PROCESS_ID, type ReceivedCall } from './channel.ts';
import { type Completion, invoke, invokeStreaming, type LoadedHandler } from './invoke.ts';
import { loadHandler, neverLoaded } from './load-handler.ts';
import { CallRepeater } from './profile.ts';
import { isStreaming, outletOf } from './response-stream.ts';
import { encodeException, encodeValue, retyped, runtimeError } from './results.ts';

interface ActiveCall {
  readonly received: ReceivedCall;
  /** Receives the call's result. It is replaced each time that a benchmark repeats the call. */
  completion?: Completion;
}

/**
 * Whether the running callback is a one-shot timer, and so really belongs to the call in its async context. A socket's
 * or an interval's callback retains the context of the call that created it, even while serving another call.
 */
function isOneShotTimer(): boolean {
  const timer = Object(executionAsyncResource());
  return 'hasRef' in timer && ('_onImmediate' in timer || (Boolean(timer._onTimeout) && !timer._repeat));
}

export class Server {
  readonly #channel: Channel;
  readonly #maxValueBytes: number;
  readonly #isConcurrent = Number(process.env.FSCHED_CONCURRENCY) > 1;
  readonly #repeater: CallRepeater | null;
  readonly #context = new AsyncLocalStorage<ActiveCall>();
  readonly #calls = new Set<ActiveCall>();
  #loaded: LoadedHandler | null = null;
  #variables: readonly string[] = [];
  /** The exit status: 1 if loading or the last call failed. */
  #status = 0;
  #isExiting = false;

  constructor(channel: Channel, maxValueBytes: number) {
    const profilePath = process.env.FSCHED_PROFILE_FILE;
    this.#channel = channel;
    this.#maxValueBytes = maxValueBytes;
    this.#repeater = profilePath === undefined ? null : new CallRepeater(profilePath);
  }

  async start(): Promise<void> {
    if (this.#isConcurrent) for (const stream of ['stdout', 'stderr'] as const) this.#attribute(stream);
    process.on('beforeExit', () => {
      if (this.#loaded === null) this.#abort(neverLoaded());
      for (const { completion } of this.#calls) completion?.onIdle();
    });
    process.on('uncaughtException', (error, origin) => {
      if (this.#isExiting) throw error;
      if (origin === 'unhandledRejection') this.#abort(retyped('Runtime.UnhandledPromiseRejection', error));
      else this.#abort(error, isOneShotTimer());
    });
    process.on('exit', (code) => {
      if (this.#isExiting) return;
      this.#isExiting = true;
      this.#abort(exitedEarly(code));
      process.exitCode = code || 1;
    });
    this.#channel.listen(() => this.#advance());
    this.#channel.keepAlive(false);
    try {
      const loaded = await loadHandler();
      // Let Node report any unhandled rejections from loading the module before calls are served.
      await new Promise(setImmediate);
      this.#loaded = loaded;
    } catch (error) {
      return this.#abort(error);
    }
    this.#channel.send(PROCESS_ID, 'ready');
    this.#advance();
  }

  /** Starts the calls that have arrived, or exits if the last one has finished. */
  #advance(): void {
    const loaded = this.#loaded;
    if (loaded === null || this.#isExiting) return;
    for (const received of this.#channel.received.splice(0)) {
      if (!this.#isConcurrent) this.#setVariables(received.variables);
      const call = { received };
      this.#calls.add(call);
      this.#invoke(loaded, call);
    }
    if (this.#calls.size === 0 && this.#channel.hasEnded) this.#exit();
    this.#channel.keepAlive(this.#calls.size === 0);
  }

  #setVariables(variables: ReceivedCall['variables']): void {
    for (const name of this.#variables) delete process.env[name];
    this.#variables = Object.keys(variables);
    Object.assign(process.env, variables);
  }

  #invoke(loaded: LoadedHandler, call: ActiveCall): void {
    const completion = createCompletion(this.#maxValueBytes, (...result) => {
      const response = this.#repeater === null ? result : this.#repeater.end(result);
      if (response === null) return this.#invoke(loaded, call);
      this.#respond(call, ...response);
      this.#advance();
    });
    call.completion = completion;
    this.#repeater?.begin();
    try {
      if (isStreaming(loaded.handler)) {
        const outlet = outletOf(call.received, this.#channel, this.#maxValueBytes);
        this.#context.run(call, invokeStreaming, loaded, call.received, completion, outlet);
      } else this.#context.run(call, invoke, loaded, call.received, completion);
    } catch (error) {
      completion.reject(error);
    }
  }

  #respond(call: ActiveCall, kind: 'value' | 'exception', json: string): void {
    if (!this.#calls.delete(call)) return;
    this.#channel.closeStream(call.received.id);
    this.#channel.send(call.received.id, kind, json);
    this.#status = kind === 'value' ? 0 : 1;
  }

  /**
   * Handles an uncaught error. The process gets no further calls, because its state is unknown. If a call in progress
   * is known to have caused the error, only that call fails. Otherwise all calls fail, because any of them may be
   * waiting for the failed callback.
   */
  #abort(error: unknown, trustsContext = true): void {
    const json = encodeException(error);
    if (this.#loaded === null) {
      this.#channel.send(PROCESS_ID, 'exception', json);
      this.#status = 1;
      this.#exit();
      return;
    }
    const cause = trustsContext ? this.#context.getStore() : undefined;
    const failed = cause !== undefined && this.#calls.has(cause) ? [cause] : [...this.#calls];
    if (failed.length === 0) console.error(error);
    this.#channel.send(PROCESS_ID, 'retire');
    for (const call of failed) this.#respond(call, 'exception', json);
    this.#advance();
  }

  /** Exits at most once, because a second `process.exit` would skip the function's remaining exit listeners. */
  #exit(): void {
    if (this.#isExiting) return;
    this.#isExiting = true;
    process.exit(this.#status);
  }

  /** Sends each call's writes to stdout or stderr as frames that carry the call's id. */
  #attribute(name: 'stdout' | 'stderr'): void {
    const stream = process[name];
    const write = stream.write.bind(stream) as (...values: unknown[]) => boolean;
    stream.write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean => {
      const call = this.#context.getStore();
      if (call === undefined || !this.#calls.has(call)) return write(chunk, ...rest);
      const encoding = typeof rest[0] === 'string' ? (rest[0] as BufferEncoding) : 'utf8';
      const bytes = typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk;
      for (let at = 0; at < bytes.length; at += MAX_LOG_FRAME_BYTES)
        this.#channel.send(call.received.id, name, bytes.subarray(at, at + MAX_LOG_FRAME_BYTES));
      const callback = rest.at(-1);
      if (typeof callback === 'function') process.nextTick(callback, null);
      return true;
    };
  }
}

const exitedEarly = (code: number): Error =>
  runtimeError('Runtime.ExitError', `the function called process.exit(${code}) before the handler returned`);

/** Turns the first result of a call into its response. */
function createCompletion(
  maxValueBytes: number,
  respond: (kind: 'value' | 'exception', json: string) => void,
): Completion {
  let isSettled = false;
  const settle = (kind: 'value' | 'exception', json: string): void => {
    if (isSettled) return;
    isSettled = true;
    // Defer the response until Node has reported unhandled rejections, so that a rejection fails the call that caused
    // it.
    setImmediate(respond, kind, json);
  };
  const reject = (error: unknown): void => settle('exception', encodeException(error));
  return {
    reject,
    resolve(value) {
      try {
        settle('value', encodeValue(value, maxValueBytes));
      } catch (error) {
        reject(error);
      }
    },
    onIdle: () => reject(neverLoaded()),
  };
}
