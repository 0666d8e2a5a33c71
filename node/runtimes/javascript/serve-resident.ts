/** Loads the handler once, and then serves calls until the worker stops the process. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { MAX_LOG_FRAME_BYTES, PROCESS_ID } from '../resident-descriptors.ts';
import type { ReceivedCall } from './channel.ts';
import { createCompletion, exitedEarly } from './completion.ts';
import { type Completion, invoke, type LoadedHandler } from './invoke.ts';
import { loadHandler, neverLoaded } from './load-handler.ts';
import { ResidentChannel } from './resident-channel.ts';
import { encodeException } from './results.ts';

interface ActiveCall {
  readonly id: string;
  readonly completion: Completion;
}

class Server {
  readonly #maxValueBytes: number;
  readonly #isConcurrent = Number(process.env.FSCHED_CONCURRENCY) > 1;
  readonly #channel = new ResidentChannel((call, variables) => this.#serve(call, variables));
  readonly #context = new AsyncLocalStorage<ActiveCall>();
  readonly #calls = new Set<ActiveCall>();
  #loaded: LoadedHandler | null = null;
  #variables: readonly string[] = [];

  constructor(maxValueBytes: number) {
    this.#maxValueBytes = maxValueBytes;
  }

  async start(): Promise<void> {
    if (this.#isConcurrent) for (const stream of ['stdout', 'stderr'] as const) this.#attribute(stream);
    process.on('beforeExit', () => {
      if (this.#loaded === null) this.#abort(neverLoaded());
      for (const { completion } of this.#calls) completion.onIdle();
    });
    process.on('uncaughtException', (error) => this.#abort(error));
    process.on('exit', (code) => this.#abort(exitedEarly(code)));
    this.#channel.keepAlive(false);
    try {
      const loaded = await loadHandler();
      // Unhandled rejections of the module are reported first.
      await new Promise(setImmediate);
      this.#loaded = loaded;
      this.#channel.send(PROCESS_ID, 'ready');
      this.#channel.keepAlive(true);
    } catch (error) {
      this.#abort(error);
    }
  }

  #serve(received: ReceivedCall, variables: Record<string, string>): void {
    const loaded = this.#loaded;
    if (loaded === null) return;
    if (!this.#isConcurrent) {
      if (received.traceparent !== null) variables.TRACEPARENT = received.traceparent;
      for (const name of this.#variables) delete process.env[name];
      this.#variables = Object.keys(variables);
      Object.assign(process.env, variables);
    }
    const completion = createCompletion(this.#maxValueBytes, (kind, json) => this.#respond(call, kind, json));
    const call: ActiveCall = { id: received.id, completion };
    this.#calls.add(call);
    this.#channel.keepAlive(false);
    try {
      this.#context.run(call, invoke, loaded, received, completion);
    } catch (error) {
      completion.reject(error);
    }
  }

  #respond(call: ActiveCall, kind: 'value' | 'exception', json: string): void {
    if (!this.#calls.delete(call)) return;
    this.#channel.send(call.id, kind, json);
    this.#channel.keepAlive(this.#calls.size === 0);
  }

  /** The state of the process is unknown now, so it gets no further call. Only the call that caused the error fails. */
  #abort(error: unknown): void {
    const json = encodeException(error);
    if (this.#loaded === null) {
      this.#channel.send(PROCESS_ID, 'exception', json);
      return;
    }
    const cause = this.#context.getStore();
    const failed = [...this.#calls].filter((call) => cause === undefined || call === cause);
    if (failed.length === 0) console.error(error);
    this.#channel.send(PROCESS_ID, 'retire');
    for (const call of failed) this.#respond(call, 'exception', json);
  }

  /** Sends what a call writes as frames with its id. */
  #attribute(name: 'stdout' | 'stderr'): void {
    const stream = process[name];
    const write = stream.write.bind(stream) as (...values: unknown[]) => boolean;
    stream.write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean => {
      const call = this.#context.getStore();
      if (call === undefined || !this.#calls.has(call)) return write(chunk, ...rest);
      const encoding = typeof rest[0] === 'string' ? (rest[0] as BufferEncoding) : 'utf8';
      const bytes = typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk;
      for (let at = 0; at < bytes.length; at += MAX_LOG_FRAME_BYTES)
        this.#channel.send(call.id, name, bytes.subarray(at, at + MAX_LOG_FRAME_BYTES));
      const callback = rest.at(-1);
      if (typeof callback === 'function') process.nextTick(callback, null);
      return true;
    };
  }
}

export function serveResident(maxValueBytes: number): void {
  void new Server(maxValueBytes).start();
}
