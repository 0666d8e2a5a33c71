/**
 * Sends calls over one connection, and makes it prove that it works in both directions. A paused node, or a connection
 * whose packets are dropped, stays open for minutes, so a call is sent only after a recent proof: the answer to a call
 * or to a probe. An idle link costs nothing.
 *
 * The longer a probe has no answer while nothing else moves, the more follows:
 *
 *     silent         The link gets no new call, and the calls beyond their time limit are given up.
 *     unresponsive   Health names it.
 *     dead           Its owner closes it.
 *
 * The probe may wait behind payloads, so each verdict that is not harmless also allows time for those.
 */

import {
  type Call,
  type CallResult,
  NO_INSTANCE,
  NODE_LOST,
  NODE_UNREACHABLE,
} from '../../../protocols/schema/invocation.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { RoutedCall } from '../host/types.ts';
import { DetachableStream, NO_CLIENT } from './detachable-stream.ts';

/** A probe is a call to this version, which no node has. Nodes of every release answer it at once. */
export const PROBE_TASK = '-';
const PROBE: Call = { requestId: 'probe', event: Buffer.from('null') };
/** This fills a jumbo frame. A handshake and a small probe also pass a path that drops large packets. */
const LARGE_PROBE: Call = { ...PROBE, event: Buffer.from(JSON.stringify('.'.repeat(10_000))) };

/** A large probe is returned, which proves the way back too. */
export const answerProbe = ({ event }: Call): CallResult =>
  event.length > PROBE.event.length ? { type: 'value', value: event, durationMs: 0 } : NO_INSTANCE;

/** Waits count checks, so that a stall of this process is not taken for the other node's. */
const CHECKS_PER_TIMEOUT = 4;
/** Multiples of `peerTimeoutMs`. */
export const TIMEOUTS = {
  silent: 1,
  unresponsive: 2,
  /** New calls wait no longer than this for a link that is slow, or that works in only one direction. */
  congested: 3,
  /** The interval of probes while the link carries only web servers' responses, which may last for days. */
  lasting: 5,
  dead: 15,
};
/** The payloads ahead of a probe get the time that they need at this rate. */
export const SLOWEST_BYTES_PER_MS = 64;
/** The largest call. The results of the calls ahead show the progress of a longer backlog. */
const MAX_BACKLOG_BYTES = 7 * 1024 ** 2;
/** Fewer bytes than this do not delay a probe's answer, and may be a stream whose other direction has failed. */
export const PROGRESS_BYTES = 16 * 1024;

export interface LinkWatchOptions {
  /** For how long an answer vouches for its link, and how long a probe may take. */
  readonly peerTimeoutMs: number;
}

/** A link's own socket. Its owner can open another, unlike the mesh. */
export interface WatchedSocket {
  readonly bytes: { readonly bytesRead: number; readonly bytesWritten: number };
  onSilent(): void;
  onDead(): void;
  onIdle(): void;
}

export interface LinkWatchDependencies {
  readonly invoke: (taskId: string, call: RoutedCall) => Promise<CallResult>;
  readonly socket?: WatchedSocket;
  readonly clock: Pick<Clock, 'monotonicMs' | 'every'>;
}

/** When something was sent, and how many bytes the link had been given by then. */
interface Position {
  readonly atMs: number;
  readonly offset: number;
}

interface Sent extends Position {
  readonly dueAtMs: number;
  readonly stream: DetachableStream | undefined;
  readonly resolve: (result: CallResult) => void;
}

interface Probe extends Position {
  checks: number;
  /** The checks since the link last made progress. */
  idleChecks: number;
  bytesRead: number;
  /** Resolves when the probe has a result, or the link counts as silent. */
  readonly decided: PromiseWithResolvers<void>;
}

export class LinkWatch {
  readonly #timeoutMs: number;
  readonly #deps: LinkWatchDependencies;
  readonly #sent = new Set<Sent>();
  #proven: Position = { atMs: Number.NEGATIVE_INFINITY, offset: 0 };
  #eventBytes = 0;
  #isSilent = false;
  /** The shortest time in which the node has answered a probe. */
  #roundTripMs: number | null = null;
  /** The probe that has no result yet. */
  #probe: Probe | null = null;
  #cancelChecks: Cancel | null = null;

  constructor({ peerTimeoutMs }: LinkWatchOptions, dependencies: LinkWatchDependencies) {
    this.#timeoutMs = peerTimeoutMs;
    this.#deps = dependencies;
  }

  get isSilent(): boolean {
    return this.#isSilent;
  }

  get isUnresponsive(): boolean {
    return this.#hasWaited(TIMEOUTS.unresponsive, this.#backlogMs);
  }

  /** Whether payloads can explain why the probe has no answer yet. */
  get mayBeSlow(): boolean {
    if (this.#probe === null) return false;
    return !this.#hasWaited(TIMEOUTS.silent) || this.#backlogMs >= this.#timeoutMs / 2;
  }

  /** Whether no call and no probe is in progress. */
  get isIdle(): boolean {
    return this.#sent.size === 0 && this.#probe === null;
  }

  /** Sends large packets over a new link, and waits for as long as it is open. Read `isSilent` afterwards. */
  prove(isStreamed: boolean): Promise<CallResult> {
    return this.#sendProbe(LARGE_PROBE, isStreamed).ended;
  }

  /** Returns a promise unless the link has a recent proof. Read `isSilent` afterwards. */
  confirm(isStreamed: boolean): Promise<void> | null {
    if (!this.#isSilent && this.#deps.clock.monotonicMs() - this.#proven.atMs < this.#timeoutMs) return null;
    const probe = this.#probe ?? this.#sendProbe(this.#isSilent ? LARGE_PROBE : PROBE, isStreamed);
    return probe.decided.promise;
  }

  /**
   * Resolves with NODE_UNREACHABLE if the call was not sent, and with NODE_LOST if the link is silent after the call's
   * time limit. A web server's response that has begun lasts until the link closes.
   */
  async call(timeLimitMs: number, taskId: string, call: RoutedCall): Promise<CallResult> {
    const { invoke, clock } = this.#deps;
    const confirming = this.confirm(call.stream !== undefined);
    if (confirming !== null) await confirming;
    if (this.#isSilent) return NODE_UNREACHABLE;
    const stream = call.stream && new DetachableStream(call.stream);
    const { promise, resolve, reject } = Promise.withResolvers<CallResult>();
    const atMs = clock.monotonicMs();
    this.#eventBytes += call.event.length;
    const sent = { atMs, offset: this.#offset, dueAtMs: atMs + timeLimitMs, stream, resolve };
    this.#sent.add(sent);
    this.#watch();
    invoke(taskId, stream ? { ...call, stream } : call).then((result) => {
      // The result of a long call says nothing about the way to the node since the call was sent.
      if (isAnswer(result)) this.#advance(sent);
      if (result.type === 'not-started' || result.timing === undefined) resolve(result);
      else resolve({ ...result, timing: { ...result.timing, roundTripMs: this.#roundTripMs ?? 0 } });
    }, reject);
    try {
      return await promise;
    } finally {
      this.#sent.delete(sent);
    }
  }

  /** Only the socket sees request bodies, and it sees queued events late. Counting an event twice errs on the safe side. */
  get #offset(): number {
    return this.#eventBytes + (this.#deps.socket?.bytes.bytesWritten ?? 0);
  }

  get #backlogMs(): number {
    const bytes = Math.max(0, (this.#probe?.offset ?? 0) - this.#proven.offset);
    return Math.min(bytes, MAX_BACKLOG_BYTES) / SLOWEST_BYTES_PER_MS;
  }

  #hasWaited(timeouts: number, extraMs = 0): boolean {
    const extraChecks = Math.floor((CHECKS_PER_TIMEOUT * extraMs) / this.#timeoutMs);
    return this.#probe !== null && this.#probe.idleChecks >= timeouts * CHECKS_PER_TIMEOUT + extraChecks;
  }

  #advance({ atMs, offset }: Position): void {
    this.#proven = { atMs: Math.max(atMs, this.#proven.atMs), offset: Math.max(offset, this.#proven.offset) };
    if (this.#probe !== null) this.#probe.idleChecks = 0;
  }

  #sendProbe(call: Call, isStreamed: boolean): Probe & { readonly ended: Promise<CallResult> } {
    const { invoke, socket, clock } = this.#deps;
    const probe = {
      atMs: clock.monotonicMs(),
      offset: this.#offset,
      checks: 0,
      idleChecks: 0,
      bytesRead: socket?.bytes.bytesRead ?? 0,
      decided: Promise.withResolvers<void>(),
    };
    const end = (result: CallResult): CallResult => {
      const nowMs = clock.monotonicMs();
      this.#probe = null;
      this.#isSilent = !isAnswer(result);
      probe.decided.resolve();
      if (this.#isSilent) return result;
      this.#advance({ atMs: nowMs, offset: probe.offset });
      this.#roundTripMs = Math.min(this.#roundTripMs ?? this.#timeoutMs, nowMs - probe.atMs);
      return result;
    };
    this.#probe = probe;
    this.#watch();
    const result = invoke(PROBE_TASK, isStreamed ? { ...call, stream: NO_CLIENT } : call);
    return Object.assign(probe, { ended: result.then(end, () => end(NODE_LOST)) });
  }

  #watch(): void {
    this.#cancelChecks ??= this.#deps.clock.every(this.#timeoutMs / CHECKS_PER_TIMEOUT, () => this.#check());
  }

  #check(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const calls = [...this.#sent];
    const timed = calls.filter(({ stream }) => !(stream?.request && stream.hasBegun));
    const intervalMs = (timed.length > 0 ? 1 : TIMEOUTS.lasting) * this.#timeoutMs;
    if (this.#probe !== null) this.#judge(this.#probe);
    else if (calls.length > 0 && nowMs - this.#proven.atMs >= intervalMs)
      void this.confirm(calls[0]?.stream !== undefined);
    // A responsive node enforces the time limit itself, and may extend it by the pauses of the process.
    if (this.#hasWaited(TIMEOUTS.silent, this.#backlogMs))
      for (const { stream, resolve } of timed.filter(({ dueAtMs }) => nowMs >= dueAtMs)) {
        stream?.detach();
        resolve(NODE_LOST);
      }
    if (!this.isIdle) return;
    this.#cancelChecks?.();
    this.#cancelChecks = null;
    this.#deps.socket?.onIdle();
  }

  #judge(probe: Probe): void {
    const { socket } = this.#deps;
    const bytesRead = socket?.bytes.bytesRead ?? 0;
    probe.checks += 1;
    probe.idleChecks += 1;
    if (bytesRead - probe.bytesRead >= PROGRESS_BYTES) Object.assign(probe, { bytesRead, idleChecks: 0 });
    const isCongested = probe.checks >= TIMEOUTS.congested * CHECKS_PER_TIMEOUT;
    if (this.#hasWaited(TIMEOUTS.silent) || (socket !== undefined && isCongested)) {
      this.#isSilent = true;
      probe.decided.resolve();
      socket?.onSilent();
    }
    if (this.#hasWaited(TIMEOUTS.dead, this.#backlogMs)) socket?.onDead();
  }
}

/** The transport returns these two objects itself. An equal result that was decoded comes from a relay. */
const isAnswer = (result: CallResult): boolean => result !== NODE_LOST && result !== NODE_UNREACHABLE;
