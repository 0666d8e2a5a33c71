/** The consumers of one node. It runs in the event source thread, and talks to the daemon only by messages. */

import { isDeepStrictEqual } from 'node:util';
import type {
  ConsumerReport,
  EventSource,
  SourceSettings,
  TopicOrigin,
} from '../../../protocols/schema/event-source.ts';
import type { Call, CallResult } from '../../../protocols/schema/invocation.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import { TenantPool } from '../../base/lib/tenant-shares.ts';
import { reasonOf } from '../../base/net/broker.ts';
import type { Permit } from '../../base/net/permit.ts';
import { callWithBatch } from './batch-call.ts';
import { Consumer } from './consumer.ts';
import type { CallOutcome, Confinement, QueueSending, Sent, Source, SourceContext } from './types.ts';

/** The heap has about three copies of a batch, so with the reserve this fills three quarters of it. */
export const MAX_HELD_BATCH_BYTES = 384 * 1024 ** 2;
/** Kafka's fetched records have their own pool, so that a backlog does not limit its tenant to one call per source. */
export const MAX_PREFETCHED_BYTES = 256 * 1024 ** 2;

export type SourceAccess = Omit<SourceContext, 'onProblem' | 'prefetched' | 'clock'>;

/** Why a broker cannot be used, or else where its topic ends. */
export type Checked = Outcome<TopicOrigin | null, string>;

export const accessOf = ({
  settings,
  createdAtMs,
  origin,
  hasSignedHeaders,
}: EventSource): Omit<SourceAccess, 'credentials'> => ({
  settings,
  createdAtMs,
  ...(origin && { origin }),
  ...(hasSignedHeaders && { hasSignedHeaders }),
});

/** Whether a consumer can go on with the other access, which is the same except for its credentials. */
export const isSameSource = (
  one: Omit<SourceAccess, 'credentials'>,
  other: Omit<SourceAccess, 'credentials'>,
): boolean => isDeepStrictEqual({ ...one, credentials: null }, { ...other, credentials: null });

export interface Assignment {
  readonly id: string;
  readonly access: SourceAccess;
  readonly permit: Permit;
  readonly concurrency: number;
  readonly obstacle: string | null;
}

export type ToHost =
  /** Every other consumer stops. The reply is `reports`. Memory is bounded only if the cluster `hasTenants`. */
  | { readonly type: 'assign'; readonly assignments: readonly Assignment[]; readonly hasTenants: boolean }
  | {
      readonly type: 'check';
      readonly request: number;
      readonly access: SourceAccess;
      readonly permit: Permit;
    }
  | {
      readonly type: 'send';
      readonly request: number;
      readonly sending: QueueSending;
      readonly permit: Permit;
    }
  /** The reply to `call`: the address of the gateway that takes the call, or why there is none. */
  | { readonly type: 'gateway'; readonly request: number; readonly address: Outcome<string, string> };

export type FromHost =
  | { readonly type: 'reports'; readonly reports: readonly ConsumerReport[] }
  | { readonly type: 'checked'; readonly request: number; readonly result: Checked }
  | { readonly type: 'sent'; readonly request: number; readonly result: Sent }
  | { readonly type: 'call'; readonly request: number; readonly id: string };

export interface HostDependencies {
  readonly confine: (permit: Permit) => Confinement;
  readonly connect: (context: SourceContext) => Promise<Source>;
  /** Never rejects. */
  readonly sendToQueue: (sending: QueueSending, permit: Permit) => Promise<Sent>;
  readonly send: (message: FromHost) => void;
  readonly callGateway: (address: string, settings: SourceSettings, call: Call) => Promise<CallResult>;
  readonly clock: Clock;
  readonly random: Random;
}

interface Hosted {
  readonly consumer: Consumer;
  readonly confinement: Confinement;
  access: SourceAccess;
  hasEnded: boolean;
}

export class SourceHost {
  readonly #deps: HostDependencies;
  readonly #hosted = new Map<string, Hosted>();
  readonly #calls = new Map<number, (address: Outcome<string, string>) => void>();
  readonly #memory = this.#poolOf(MAX_HELD_BATCH_BYTES);
  readonly #prefetched = this.#poolOf(MAX_PREFETCHED_BYTES);
  #hasTenants = false;
  #requests = 0;

  constructor(dependencies: HostDependencies) {
    this.#deps = dependencies;
  }

  receive(message: ToHost): void {
    if (message.type === 'assign') this.#assign(message.assignments, message.hasTenants);
    else if (message.type === 'check')
      void this.#deps.confine(message.permit).run(() => this.#check(message.request, message.access));
    else if (message.type === 'send') void this.#deps.confine(message.permit).run(() => this.#send(message));
    else {
      this.#calls.get(message.request)?.(message.address);
      this.#calls.delete(message.request);
    }
  }

  #poolOf(limit: number): Pick<TenantPool, 'add' | 'remaining'> {
    const pool = new TenantPool(limit);
    return {
      add: (tenant, bytes) => pool.add(tenant, bytes),
      remaining: (tenant) => (this.#hasTenants ? pool.remaining(tenant) : Number.POSITIVE_INFINITY),
    };
  }

  /** A consumer's successor starts only after it has ended, and its last counts have been reported. */
  #assign(assignments: readonly Assignment[], hasTenants: boolean): void {
    this.#hasTenants = hasTenants;
    for (const assignment of assignments) if (!this.#hosted.has(assignment.id)) this.#start(assignment);
    const reports = [...this.#hosted].map(([id, hosted]) => {
      const { consumer, confinement, hasEnded } = hosted;
      const wanted = assignments.find((each) => each.id === id);
      // Stopping a consumer can open a connection too.
      confinement.run(() => follow(hosted, wanted));
      if (hasEnded) this.#hosted.delete(id);
      const excepted = confinement.excepted();
      return { id, ...consumer.report(), ...(excepted !== null && { excepted }) };
    });
    this.#deps.send({ type: 'reports', reports });
  }

  #start({ id, access, permit, concurrency }: Assignment): void {
    const { confine, connect, clock, random } = this.#deps;
    const consumer = new Consumer(access.settings, concurrency, {
      clock,
      random,
      memory: this.#memory,
      credentials: access.credentials,
      connect: (credentials, onProblem) =>
        connect({ ...access, credentials, onProblem, prefetched: this.#prefetched, clock }),
      call: (event) => this.#call(id, access.settings, event),
    });
    const hosted = { consumer, confinement: confine(permit), access, hasEnded: false };
    this.#hosted.set(id, hosted);
    void hosted.confinement
      .run(() => consumer.run())
      .then(() => {
        hosted.hasEnded = true;
      });
  }

  async #call(id: string, settings: SourceSettings, event: string): Promise<CallOutcome> {
    const { send, callGateway, clock, random } = this.#deps;
    const address = await new Promise<Outcome<string, string>>((resolve) => {
      this.#calls.set(++this.#requests, resolve);
      send({ type: 'call', request: this.#requests, id });
    });
    if (!address.ok) return { type: 'not-started', message: address.error };
    const dependencies = { send: (call: Call) => callGateway(address.value, settings, call), clock, random };
    return callWithBatch(Buffer.from(event), dependencies).catch(
      (error: unknown): CallOutcome => ({ type: 'error', message: reasonOf(error) }),
    );
  }

  async #send({ request, sending, permit }: Extract<ToHost, { type: 'send' }>): Promise<void> {
    this.#deps.send({ type: 'sent', request, result: await this.#deps.sendToQueue(sending, permit) });
  }

  async #check(request: number, access: SourceAccess): Promise<void> {
    const { connect, send, clock } = this.#deps;
    let source: Source | undefined;
    let result: Checked;
    try {
      source = await connect({ ...access, onProblem: () => undefined, clock });
      await source.check();
      result = succeed((await source.origin?.()) ?? null);
    } catch (cause) {
      result = fail(reasonOf(cause));
    }
    send({ type: 'checked', request, result });
    await source?.close();
  }
}

function follow(hosted: Hosted, wanted: Assignment | undefined): void {
  const { consumer, confinement, access } = hosted;
  if (wanted === undefined || !isSameSource(wanted.access, access)) return void consumer.stop();
  confinement.follow(wanted.permit);
  consumer.window.limit = wanted.concurrency;
  consumer.obstacle = wanted.obstacle;
  if (!isDeepStrictEqual(wanted.access, access)) consumer.setCredentials(wanted.access.credentials);
  hosted.access = wanted.access;
}
