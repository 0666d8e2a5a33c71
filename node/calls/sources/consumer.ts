/**
 * Consumes one event source on this node. A lane fetches a batch, calls the function and settles the batch, over and
 * over. Lanes are added while batches are full, up to the call window. They leave while another lane waits for the
 * broker, because more requests would only slow it down. All but one also leave while the tenant's batches fill its
 * share of the thread's memory.
 *
 * A call that cannot start is retried with its batch in hand, and no lane fetches meanwhile. A throttled or missing
 * function therefore uses up no deliveries. For the same reason, a stop delivers the messages in hand first.
 */
import { setMaxListeners } from 'node:events';
import { compileFilter, type Matcher } from '../../../protocols/schema/event-filter.ts';
import {
  type Backlog,
  type BrokerCredentials,
  type ConsumerReport,
  kindOf,
  type SourceSettings,
} from '../../../protocols/schema/event-source.ts';
import { FILTER_FIELDS } from '../../../protocols/schema/event-source-fields.ts';
import { type BackOffRange, backOff, withJitter } from '../../base/lib/back-off.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import type { TenantPool } from '../../base/lib/tenant-shares.ts';
import { reasonOf } from '../../base/net/broker.ts';
import { deliver } from './delivery.ts';
import { Tally } from './tally.ts';
import type { Batch, CallOutcome, Source } from './types.ts';
import { CallWindow, GROWTH } from './window.ts';

export const RETRY: BackOffRange = { firstMs: 250, longestMs: 10_000 };
/** Some brokers charge per request, so an idle source is asked less often. */
export const BACKLOG_MS = { active: 2000, idle: 15_000 };
const POLL_MS = 100;
/** A fetch that outlasts the batch window by this much shows that the broker has nothing more, or is overloaded. */
export const SLOW_FETCH_MS = 250;

export interface ConsumerDependencies {
  readonly connect: (credentials: BrokerCredentials, onProblem: (message: string) => void) => Promise<Source>;
  readonly credentials: BrokerCredentials;
  readonly call: (event: string) => Promise<CallOutcome>;
  /** The size of the batches that all consumers of the thread have in hand. */
  readonly memory: Pick<TenantPool, 'add' | 'remaining'>;
  readonly clock: Clock;
  readonly random: Random;
}

interface Connection {
  readonly source: Source;
  /** Aborts when the consumer stops or the connection fails. */
  readonly signal: AbortSignal;
  readonly fail: (error: unknown) => void;
}

export class Consumer {
  /** Why the function cannot be called, as far as the node knows without trying. */
  obstacle: string | null = null;
  readonly window: CallWindow;
  readonly #settings: SourceSettings;
  readonly #deps: ConsumerDependencies;
  readonly #filters: readonly Matcher[];
  readonly #tally: Tally;
  readonly #stopping = new AbortController();
  readonly #lanes = new Set<Promise<void>>();
  /** For each call that waits to be retried, why it was refused. */
  readonly #refusals = new Map<object, string>();
  /** The fetches in progress, oldest first. */
  readonly #fetches = new Set<{ readonly startedAtMs: number }>();
  #credentials: BrokerCredentials;
  /** Ends the current connection without an error. */
  #replaced = new AbortController();
  #calls = 0;
  #source: Source | null = null;
  #backlog: Backlog | null = null;
  #error: string | null = null;

  constructor(settings: SourceSettings, concurrency: number, dependencies: ConsumerDependencies) {
    this.#settings = settings;
    this.#deps = dependencies;
    this.#credentials = dependencies.credentials;
    this.window = new CallWindow(concurrency);
    this.#tally = new Tally(dependencies);
    this.#filters = settings.filters.map((text) => {
      const compiled = compileFilter(JSON.parse(text), FILTER_FIELDS[kindOf(settings)]);
      return compiled.ok ? compiled.value : () => true;
    });
  }

  /** Resolves after `stop`, once the calls in progress have finished and their batches are settled. */
  async run(): Promise<void> {
    const { clock, random } = this.#deps;
    const { signal } = this.#stopping;
    for (let failures = 0; !signal.aborted; failures++) {
      const startedAtMs = clock.monotonicMs();
      await this.#consume();
      if (clock.monotonicMs() - startedAtMs > 6 * RETRY.longestMs) failures = 0;
      const ended = AbortSignal.any([signal, this.#replaced.signal]);
      await pause(clock, withJitter(backOff(RETRY, failures), random), ended);
    }
  }

  setCredentials(credentials: BrokerCredentials): void {
    this.#credentials = credentials;
    try {
      if (this.#source?.setCredentials) this.#source.setCredentials(credentials);
      else this.#replaced.abort();
    } catch {
      // The next connection reports what the credentials lack.
      this.#replaced.abort();
    }
  }

  stop(): void {
    this.#stopping.abort();
  }

  report(): Omit<ConsumerReport, 'id'> {
    const isStopping = this.#stopping.signal.aborted;
    const stall = this.#stall;
    const healthy = this.#source === null ? 'connecting' : 'consuming';
    const state = this.#error !== null ? 'disconnected' : stall !== null ? 'stalled' : healthy;
    return {
      ...this.#tally.report(),
      state: isStopping ? 'stopping' : state,
      error: this.#error ?? stall,
      backlog: this.#backlog,
      concurrency: Math.max(isStopping ? 0 : this.window.limit, this.#lanes.size),
      hasCapacity: this.window.hasCapacity,
      blocked: this.#source?.blocked ?? [],
    };
  }

  get #stall(): string | null {
    return this.obstacle ?? this.#refusals.values().next().value ?? null;
  }

  get #hasSlowFetch(): boolean {
    const [oldest] = this.#fetches;
    const limitMs = this.#settings.batchWindowMs + SLOW_FETCH_MS;
    return oldest !== undefined && this.#deps.clock.monotonicMs() - oldest.startedAtMs > limitMs;
  }

  /** The last lane stays, so that a stalled source cannot stop the tenant's other sources. */
  get #lacksMemory(): boolean {
    return this.#lanes.size > 1 && this.#deps.memory.remaining(this.#settings.tenant) <= 0;
  }

  async #consume(): Promise<void> {
    const failed = new AbortController();
    this.#replaced = new AbortController();
    const signal = AbortSignal.any([failed.signal, this.#replaced.signal, this.#stopping.signal]);
    setMaxListeners(0, signal);
    const fail = (error: unknown): void => {
      if (!signal.aborted) this.#error = reasonOf(error);
      this.#tally.noteFailure(reasonOf(error));
      failed.abort();
    };
    let source: Source | undefined;
    try {
      source = await this.#deps.connect(this.#credentials, (message) => this.#tally.noteFailure(message));
      await source.check();
      await this.#use({ source, signal, fail });
    } catch (error) {
      fail(error);
    }
    this.#source = null;
    await source?.close();
  }

  async #use(connection: Connection): Promise<void> {
    const { source, signal, fail } = connection;
    this.#source = source;
    this.#addLane(connection);
    const stopGrowing = this.#deps.clock.every(GROWTH.periodMs, () => {
      if (!signal.aborted && this.#stall === null && this.window.tick(this.#calls)) this.#addLane(connection);
    });
    await this.#watchBacklog(source, signal).catch(fail);
    stopGrowing();
    await Promise.all(this.#lanes);
    for (let rest = await source.takeRest?.(signal); rest; rest = await source.takeRest?.(signal))
      await this.#process(rest, connection);
  }

  async #watchBacklog(source: Source, signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    let idleMs = BACKLOG_MS.idle;
    let seen = 0;
    while (!signal.aborted) {
      if (idleMs >= BACKLOG_MS.idle || this.#backlog?.messages !== 0 || seen !== this.#tally.received) {
        [idleMs, seen] = [0, this.#tally.received];
        this.#backlog = await source.backlog();
      }
      await pause(clock, BACKLOG_MS.active, signal);
      idleMs += BACKLOG_MS.active;
      // The last error stays until a connection has lasted, because the check does not cover every permission.
      if (!signal.aborted) this.#error = null;
    }
  }

  #addLane(connection: Connection): void {
    const leave = (): boolean => this.#lanes.delete(lane);
    const lane: Promise<void> = Promise.resolve()
      .then(() => this.#runLane(connection, leave))
      .catch(connection.fail)
      .then(() => void leave());
    this.#lanes.add(lane);
  }

  /** @param leave removes the lane at once, so that two lanes cannot both leave on account of each other */
  async #runLane(connection: Connection, leave: () => void): Promise<void> {
    const { source, signal } = connection;
    while (!signal.aborted && this.#lanes.size <= Math.max(1, this.window.size)) {
      if (this.#stall !== null || this.window.size === 0) {
        await pause(this.#deps.clock, POLL_MS, signal);
        continue;
      }
      if (this.#hasSlowFetch || this.#lacksMemory) break;
      const fetch = { startedAtMs: this.#deps.clock.monotonicMs() };
      this.#fetches.add(fetch);
      const batch = await source.next(signal).finally(() => this.#fetches.delete(fetch));
      if (batch === null && this.#fetches.size > 0) break;
      if (batch === null) continue;
      const isWanted = batch.isFull || this.#fetches.size === 0;
      if (isWanted && !signal.aborted && this.#lanes.size < this.window.size) this.#addLane(connection);
      await this.#process(batch, connection);
    }
    leave();
  }

  async #process(batch: Batch, { source, signal }: Connection): Promise<void> {
    using _ = this.#tally.hold(batch.messages.length);
    const { memory } = this.#deps;
    const { tenant } = this.#settings;
    const size = batch.messages.reduce((sum, { json }) => sum + (json?.length ?? 0), 0);
    memory.add(tenant, size);
    using _memory = { [Symbol.dispose]: () => memory.add(tenant, -size) };
    const delivered = await deliver(batch.messages, {
      filters: this.#filters,
      reportsFailures: this.#settings.reportBatchItemFailures,
      onProblem: (message) => this.#tally.noteFailure(message),
      ...(source.maxPerCall && { maxPerCall: source.maxPerCall }),
      eventOf: (messages) => source.eventOf(messages),
      call: (event) => this.#call(event, batch, signal),
    });
    this.#tally.add(delivered, await batch.settle(delivered.failure));
  }

  async #call(event: string, batch: Batch, signal: AbortSignal): Promise<CallOutcome> {
    const { call, clock, random } = this.#deps;
    const key = {};
    try {
      for (let refusals = 0; !batch.isRevoked?.() && (refusals === 0 || !signal.aborted); refusals++) {
        this.#calls += 1;
        const outcome = await call(event);
        this.#calls -= 1;
        this.window.record(outcome, this.#lanes.size);
        if (outcome.type !== 'not-started') return outcome;
        this.#refusals.set(key, outcome.message);
        await pause(clock, withJitter(backOff(RETRY, refusals), random), signal);
      }
      return { type: 'not-started', message: 'the consumer stopped' };
    } finally {
      this.#refusals.delete(key);
    }
  }
}
