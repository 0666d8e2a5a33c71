/** Answers one gateway, and records what it reports. All gateways share the node's rate limits and queues through this. */

import { LRUCache } from 'lru-cache';
import { fail } from '../../../protocols/schema/outcome.ts';
import type { TokenId } from '../../../protocols/schema/token.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import type { PipeUser } from '../../worker/handlers/process-loans.ts';
import type { Payer } from '../entries/control.ts';
import type { Attempt, RetryGuard } from '../entries/lambda/retry-guard.ts';
import type { LookUp } from '../entries/lookups.ts';
import type { Authenticator, LocalUser } from '../http/auth.ts';
import type { Endpoints } from '../http/client.ts';
import { ApiError, INTERNAL_ERROR } from '../http/errors.ts';
import type { RateLimits } from '../http/rate-limits.ts';
import type { GatewayCalls } from '../routing/gateway-calls.ts';
import type { Invocations } from '../routing/invocations.ts';
import type { Leases } from '../routing/types.ts';
import { HeldCalls } from './loans/held-calls.ts';
import { Lender } from './loans/lender.ts';
import type {
  CacheLease,
  GatewayReport,
  ListenerName,
  Queries,
  Query,
  ServiceMessage,
  ToGateway,
} from './messages.ts';
import { obtainPass } from './peers/link-passes.ts';
import { Placements } from './peers/placements.ts';

/**
 * How long a gateway may use its cached answers without hearing from the daemon. State changes are pushed to gateways,
 * so this time matters only for a gateway that does not read its messages.
 */
export const LEASE_MS = 1000;
const MAX_LOCAL_CONNECTIONS = 4096;

/** What the REST server contributes. */
export interface GatewayControl {
  readonly authenticator: Authenticator;
  readonly localUser: LocalUser;
  readonly lookUp: LookUp;
  /** See `Queries.probe`. @throws ApiError if the node should get no calls */
  readonly probe: (hostName: string) => boolean;
  readonly retries: Pick<RetryGuard, 'claim' | 'settle'>;
  /** Each listener has its own limits, so public traffic cannot lock operators out of the API. */
  readonly rates: Readonly<Record<ListenerName, Pick<RateLimits, 'reserve'>>>;
  readonly observeRequest: (
    method: string,
    route: string,
    status: number,
    seconds: number,
    count: number,
  ) => void;
}

export interface NodeDependencies {
  readonly invocations: Pick<
    Invocations,
    'invoke' | 'serve' | 'resolveId' | 'recordRefusal' | 'recordRequests'
  > & {
    readonly lease: Pick<Leases, 'remainingMs'>;
  };
  readonly gatewayCalls: Omit<GatewayCalls, 'isSending' | 'drain' | 'follow' | 'review'>;
  readonly mesh: Parameters<typeof obtainPass>[0];
  readonly describeNode: () => Omit<CacheLease, 'validMs'>;
  /** Returns the wall-clock time at which a token expires, or null if it never expires. */
  readonly expiryOf: (token: TokenId) => number | null;
  /** Counts CPU time against a tenant's share. */
  readonly charge: (payer: Payer, cpuMs: number) => void;
  readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs'>;
  readonly logger: Logger;
}

export interface ServiceDependencies extends NodeDependencies {
  readonly control: GatewayControl;
  readonly gateway: PipeUser;
  readonly send: (message: ToGateway) => void;
  readonly isAlone?: () => boolean;
  readonly originsOf?: (instance: string) => Promise<Queries['origins']['reply']>;
  readonly onPaths: (paths: GatewayReport['paths']) => void;
}

const WOULD_WAIT = new Error('the credential has not replicated yet');

export class GatewayService {
  readonly #deps: ServiceDependencies;
  readonly #lender: Lender;
  readonly #calls: HeldCalls;
  readonly #placements: Placements;
  /** The keys that the gateway has claimed from the retry guard. */
  readonly #claims = new Set<string>();
  /** One object for each connection, under which its owner is remembered. */
  readonly #endpoints = new LRUCache<string, Endpoints>({ max: MAX_LOCAL_CONNECTIONS });
  /** The wall clock less the monotonic one, since the gateway has had credentials that outlast the node's lease. */
  #trustedAtOffsetMs: number | null = null;
  #isClosed = false;

  constructor(dependencies: ServiceDependencies) {
    const { send } = dependencies;
    const lender = new Lender({ ...dependencies, send: (message) => send({ type: 'loan', message }) });
    this.#deps = dependencies;
    this.#lender = lender;
    this.#calls = new HeldCalls({
      ...dependencies,
      lender,
      send: (message) => send({ type: 'call', message }),
    });
    this.#placements = new Placements(dependencies);
  }

  receive(message: ServiceMessage): void {
    if (message.type === 'loan') this.#lender.receive(message.message);
    else if (message.type === 'call') this.#calls.receive(message.message);
    else if (message.type === 'watch' || message.type === 'unwatch') this.#placements.receive(message);
    else if (message.type === 'query') void this.#reply(message.query);
    else if (message.type === 'report') this.#record(message.report);
    else if (message.type === 'log') this.#deps.logger[message.level](message.fields, message.text);
    else if (this.#claims.delete(message.key)) this.#deps.control.retries.settle(message.key, message.end);
  }

  /** Grants a lease. Cached credentials are dropped first if it could outlast their trust, or the clock has been set. */
  lease(): CacheLease {
    const { invocations, describeNode, isAlone, send, clock } = this.#deps;
    const stepMs = clock.nowMs() - clock.monotonicMs() - (this.#trustedAtOffsetMs ?? 0);
    const isDoubtful = stepMs > LEASE_MS || invocations.lease.remainingMs('tokens') <= LEASE_MS;
    if (this.#trustedAtOffsetMs !== null && isDoubtful) {
      this.#trustedAtOffsetMs = null;
      send({ type: 'invalidate' });
    }
    const validMs = Math.min(LEASE_MS, invocations.lease.remainingMs('calls'));
    return { ...describeNode(), validMs, ...(isAlone?.() && { isAlone: true }) };
  }

  /** Call this once the gateway has ended. Its calls in progress may have started. */
  close(): void {
    this.#isClosed = true;
    this.#lender.close();
    this.#calls.close();
    this.#placements.close();
    for (const key of this.#claims)
      this.#deps.control.retries.settle(key, { type: 'abandoned', response: null });
    this.#claims.clear();
  }

  #record({ requests, logged, calls, paths, traffic }: GatewayReport): void {
    const { invocations, gatewayCalls, control, charge, onPaths } = this.#deps;
    // A failed response corrects the outcome of its call, so the calls come first.
    for (const report of calls) gatewayCalls.record(report);
    for (const { method, route, status, seconds, count, refusal } of requests) {
      if (refusal !== undefined) invocations.recordRefusal(refusal, status, count);
      // An abandoned call is reported again when it ends.
      if (refusal?.outcome !== 'abandoned') control.observeRequest(method, route, status, seconds, count);
    }
    for (const batch of logged) invocations.recordRequests(batch);
    for (const { usedMs, ...payer } of traffic) charge(payer, usedMs);
    onPaths(paths);
  }

  async #reply(asked: Query): Promise<void> {
    const { send, logger } = this.#deps;
    try {
      send({ type: 'reply', id: asked.id, value: await this.#answer(asked) });
    } catch (error) {
      if (!(error instanceof ApiError))
        logger.error({ err: error, query: asked.type }, "a gateway's query failed");
      const { code, message, headers } = error instanceof ApiError ? error : INTERNAL_ERROR;
      send({ type: 'refusal', id: asked.id, error: { code, message, headers } });
    }
  }

  #answer({ type, query }: Query): unknown {
    const { control, gatewayCalls, mesh } = this.#deps;
    switch (type) {
      case 'lease':
        return this.lease();
      case 'credential':
        return this.#authenticate(query);
      case 'localUser': {
        const socket = this.#endpoints.get(query.connection) ?? query.endpoints;
        this.#endpoints.set(query.connection, socket);
        return control.authenticator.vouchFor({ member: null, socket });
      }
      case 'isTrusted':
        return control.localUser(query).then((user) => user !== null);
      case 'lookUp':
        return Reflect.apply(control.lookUp, undefined, [query.name, ...query.words]);
      case 'probe':
        return control.probe(query);
      case 'credits':
        return control.rates[query.listener].reserve(query.counter, query.wanted);
      case 'claim':
        return this.#claim(query);
      case 'linkPass':
        return obtainPass(mesh, query.node, query.kind);
      case 'origins':
        return this.#deps.originsOf?.(query) ?? [];
      case 'hosted':
        return gatewayCalls.describeHosted(query.taskId);
    }
  }

  async #authenticate(query: Queries['credential']['query']): Promise<Queries['credential']['reply']> {
    const { control, invocations, expiryOf, clock } = this.#deps;
    const mayWait = (): Promise<void> => (query.mayWait ? Promise.resolve() : Promise.reject(WOULD_WAIT));
    const known = await control.authenticator[query.kind](query.credential, mayWait).catch(
      (error: unknown) => {
        if (error === WOULD_WAIT) return fail('UNDECIDED' as const);
        throw error;
      },
    );
    if (!known.ok) return { known, validMs: 0 };
    const { tokenId } = 'principal' in known.value ? known.value.principal : known.value;
    const expiresInMs = ((tokenId && expiryOf(tokenId)) || Number.POSITIVE_INFINITY) - clock.nowMs();
    const trustedMs = invocations.lease.remainingMs('tokens');
    if (trustedMs <= LEASE_MS) return { known, validMs: Math.min(expiresInMs, trustedMs) };
    const offsetMs = clock.nowMs() - clock.monotonicMs();
    this.#trustedAtOffsetMs = Math.min(offsetMs, this.#trustedAtOffsetMs ?? offsetMs);
    return { known, validMs: expiresInMs };
  }

  async #claim(attempt: Attempt): Promise<Queries['claim']['reply']> {
    const { control, send } = this.#deps;
    const earlier = await control.retries.claim(attempt, () => send({ type: 'retried', key: attempt.key }));
    if (earlier === null && this.#isClosed) control.retries.settle(attempt.key, { type: 'not-started' });
    else if (earlier === null) this.#claims.add(attempt.key);
    return earlier;
  }
}
