/**
 * Runs the consumers that the master assigns to this node, and makes their calls. The node reports to the master and
 * gets its orders in the reply. Without a reply it keeps its orders, so an election does not stop the consumers. Two
 * consumers of one source are always safe, because the broker divides the messages between them.
 */

import type { Command } from '../../../protocols/schema/command.ts';
import type {
  BrokerCredentials,
  ConsumerOrder,
  ConsumerReport,
} from '../../../protocols/schema/event-source.ts';
import type { ControlRequest, ControlResponse } from '../../../protocols/schema/messages.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import { reasonOf } from '../../base/net/broker.ts';
import type { PermitFor } from '../../base/net/outbound-policy.ts';
import { useOfSource } from '../../cluster/state/outside-uses.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Invoker } from '../routing/types.ts';
import {
  type Assignment,
  accessOf,
  type Checked,
  type FromHost,
  isSameSource,
  type SourceAccess,
  type ToHost,
} from './host.ts';
import type { QueueSending, Sent } from './types.ts';

export const SYNC_MS = 1000;
export const CHECK_MS = 20_000;
/** The thread ends after this long without consumers. */
export const IDLE_MS = 60_000;
/** After a crash, the next thread starts this much later. */
export const RESTART_MS = 5000;
const DRAIN_POLL_MS = 50;

export interface HostThread {
  send(message: ToHost): void;
  end(): Promise<void>;
}
export type SpawnHost = (
  onMessage: (message: FromHost) => void,
  onEnd: (cause: string) => void,
) => HostThread;

/** The thread's reply to a request, or why there is none. */
type Reply =
  Extract<FromHost, { type: 'checked' | 'sent' }> | { readonly type: 'none'; readonly cause: string };

export interface RunnerDependencies {
  readonly invoker: Pick<Invoker, 'resolve'>;
  /** Returns the local socket of a gateway, or null while none is ready. */
  readonly gatewayAddress: () => string | null;
  readonly stateStore: {
    readonly eventSources: Pick<StateStore['eventSources'], 'get' | 'isEmpty'>;
    readonly tenants: Pick<StateStore['tenants'], 'areSeveral'>;
    onApplied(listener: (command: Pick<Command, 'type'>) => void): Cancel;
  };
  /** Resolves with null if there is no master, or no reply. */
  readonly callMaster: (request: ControlRequest) => Promise<ControlResponse | null>;
  readonly spawn: SpawnHost;
  readonly permitFor: PermitFor;
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'error'>;
}

export class SourceRunner {
  readonly #deps: RunnerDependencies;
  readonly #replies = new Map<number, (reply: Reply) => void>();
  #orders: readonly ConsumerOrder[] = [];
  /** What each consumer was last given. A stopping consumer still makes calls. */
  readonly #assigned = new Map<string, SourceAccess>();
  /** The ids in the last `assign`. A report can still be the reply to an earlier one. */
  #wanted = new Set<string>();
  #reports: readonly ConsumerReport[] = [];
  #thread: HostThread | null = null;
  readonly #rounds = { begun: 0, finished: 0 };
  #usedAtMs = 0;
  #restartAtMs = 0;
  #requests = 0;
  #isSyncing = false;
  #isDraining = false;
  #stops: readonly Cancel[] = [];

  constructor(dependencies: RunnerDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    const { clock, stateStore } = this.#deps;
    this.#stops = [
      clock.every(SYNC_MS, () => void this.#sync()),
      stateStore.onApplied(({ type }) => {
        if (/^(event-source|project)-|^task-delete$/.test(type)) clock.soon(() => void this.#sync());
      }),
    ];
  }

  /** Resolves when the batches in progress are settled, so that no other node repeats them. */
  async drain(signal: AbortSignal): Promise<void> {
    this.#isDraining = true;
    while (!signal.aborted && this.#thread !== null && this.#assigned.size > 0) {
      await this.#assign();
      await pause(this.#deps.clock, DRAIN_POLL_MS, signal);
    }
    void this.#sync();
  }

  async stop(): Promise<void> {
    this.#isDraining = true;
    for (const stop of this.#stops) stop();
    await this.#endThread();
  }

  /** Connects to a broker. */
  readonly check = async (access: SourceAccess): Promise<Checked> => {
    const permit = await this.#deps.permitFor(useOfSource(access.settings));
    const reply = await this.#ask((request) => ({ type: 'check', request, access, permit }));
    return reply.type === 'checked' ? reply.result : fail(causeOf(reply));
  };

  readonly sendToQueue = async (sending: QueueSending): Promise<Sent> => {
    const permit = await this.#deps.permitFor(sending.use);
    const reply = await this.#ask((request) => ({ type: 'send', request, sending, permit }));
    return reply.type === 'sent' ? reply.result : fail({ message: causeOf(reply), isFinal: false });
  };

  #ask(messageOf: (request: number) => ToHost): Promise<Reply> {
    const { promise, resolve } = Promise.withResolvers<Reply>();
    const request = ++this.#requests;
    const cause = `no response within ${CHECK_MS / 1000} s`;
    const cancel = this.#deps.clock.after(CHECK_MS, () => resolve({ type: 'none', cause }));
    this.#replies.set(request, resolve);
    this.#use().send(messageOf(request));
    return promise.finally(() => {
      cancel();
      this.#replies.delete(request);
    });
  }

  async #sync(): Promise<void> {
    const { stateStore, callMaster } = this.#deps;
    await this.#assign();
    if (this.#isSyncing || (stateStore.eventSources.isEmpty && this.#reports.length === 0)) return;
    this.#isSyncing = true;
    const reply = await callMaster({
      type: 'source-sync',
      reports: this.#reports,
      isLeaving: this.#isDraining,
    });
    this.#isSyncing = false;
    if (reply?.type !== 'source-sync') return;
    const isNew = reply.orders.some(({ id }) => !this.#assigned.has(id));
    this.#orders = reply.orders;
    if (isNew) await this.#assign();
  }

  async #assign(): Promise<void> {
    const { clock } = this.#deps;
    const round = ++this.#rounds.begun;
    const assignments = (await Promise.all(this.#orders.map((order) => this.#assignmentOf(order)))).flat();
    // A round that has waited for a permit must not undo a later one.
    if (round < this.#rounds.finished) return;
    this.#rounds.finished = round;
    const wanted = this.#isDraining ? [] : assignments;
    if (wanted.length === 0 && this.#assigned.size === 0) {
      this.#reports = [];
      if (clock.monotonicMs() - this.#usedAtMs >= IDLE_MS) await this.#endThread();
    } else if (clock.monotonicMs() >= this.#restartAtMs) {
      for (const { id, access } of wanted) this.#assigned.set(id, access);
      this.#wanted = new Set(wanted.map(({ id }) => id));
      this.#use().send({
        type: 'assign',
        assignments: wanted,
        hasTenants: this.#deps.stateStore.tenants.areSeveral,
      });
    }
  }

  /** A node learns of a pause or a removal from the log, even if the master does not reply. */
  async #assignmentOf({ id, revision, concurrency, credentials }: ConsumerOrder): Promise<Assignment[]> {
    const { stateStore, invoker, permitFor } = this.#deps;
    const source = stateStore.eventSources.get(id);
    if (source === undefined || source.paused) return [];
    const { settings } = source;
    const running = this.#assigned.get(id);
    // The credentials of another revision may be meant for another broker. An unchanged consumer keeps its own.
    const own = running && isSameSource(running, accessOf(source)) ? running.credentials : undefined;
    const known = credentials !== null && source.revision === revision ? textsOf(credentials) : own;
    if (known === undefined) return [];
    const found = await invoker.resolve(settings.functionName, settings.tenant);
    const obstacle = found.ok ? null : reasonOf(found.error.message);
    const permit = await permitFor(useOfSource(settings));
    return [{ id, concurrency, obstacle, permit, access: { ...accessOf(source), credentials: known } }];
  }

  #use(): HostThread {
    const { spawn, clock, logger } = this.#deps;
    this.#usedAtMs = clock.monotonicMs();
    if (this.#thread !== null) return this.#thread;
    const thread: HostThread = spawn(
      (message) => void this.#receive(message, thread),
      (cause) => {
        if (this.#thread !== thread) return;
        logger.error({ cause }, 'the event source thread failed, and is restarted');
        const error = `the consumer crashed, and is restarted: ${cause}`;
        this.#reports = this.#reports.map((report) => ({
          ...report,
          state: 'disconnected',
          error,
          inProgress: 0,
        }));
        for (const resolve of this.#replies.values()) resolve({ type: 'none', cause: error });
        this.#thread = null;
        this.#restartAtMs = clock.monotonicMs() + RESTART_MS;
      },
    );
    this.#thread = thread;
    return thread;
  }

  async #endThread(): Promise<void> {
    const thread = this.#thread;
    this.#thread = null;
    await thread?.end();
  }

  async #receive(message: FromHost, thread: HostThread): Promise<void> {
    if (message.type === 'checked' || message.type === 'sent') this.#replies.get(message.request)?.(message);
    else if (message.type === 'call')
      thread.send({ type: 'gateway', request: message.request, address: await this.#gatewayFor(message.id) });
    else {
      this.#reports = message.reports;
      for (const id of this.#assigned.keys())
        if (!this.#wanted.has(id) && !message.reports.some((report) => report.id === id))
          this.#assigned.delete(id);
    }
  }

  /** Each batch asks, because its function may be called only under the node's lease. */
  async #gatewayFor(id: string): Promise<Outcome<string, string>> {
    const { invoker, gatewayAddress } = this.#deps;
    const settings = this.#assigned.get(id)?.settings;
    if (settings === undefined) return fail('the consumer is not assigned');
    const found = await invoker.resolve(settings.functionName, settings.tenant);
    if (!found.ok) return fail(reasonOf(found.error.message));
    const address = gatewayAddress();
    return address === null ? fail('no gateway of this node is ready') : succeed(address);
  }
}

const textsOf = (secrets: NonNullable<ConsumerOrder['credentials']>): BrokerCredentials =>
  Object.fromEntries(secrets.map(({ name, value }) => [name, Buffer.from(value).toString()]));

const causeOf = (reply: Reply): string =>
  reply.type === 'none' ? reply.cause : `the reply was ${reply.type}`;
