/**
 * Makes the daemon's decisions for its gateway processes. This service uses the same tokens, rate limits, connection
 * shares and routes as the REST server. Every limit therefore counts each call once, whichever process serves the
 * call.
 */
import type { Socket } from 'node:net';
import type { TokenId } from '../../protocols/schema/token.ts';
import type { Invocations } from '../invoke/invocations.ts';
import { invokeByName } from '../invoke/invoke-by-name.ts';
import type { ResolvedTask } from '../invoke/types.ts';
import type { Clock, Logger } from '../lib/ports.ts';
import { authenticateBearer } from '../rest/auth.ts';
import type { RestBackend } from '../rest/backend.ts';
import { type CallResponse, INVOKE_ROUTE, presentCall, presentRefusal } from '../rest/call-response.ts';
import { holderOf, overShare } from '../rest/connection-shares.ts';
import { ApiError, failureToError, INTERNAL_ERROR } from '../rest/errors.ts';
import type { CallListener } from '../rest/handoff.ts';
import { includes } from '../rest/principal.ts';
import { TENANT_HEADER, tenantAccessOf } from '../rest/tenancy.ts';
import { Lender, type LenderDependencies } from './loans/lender.ts';
import type { Grant, Queries, Target, Version, Versions } from './messages.ts';

/**
 * How long a grant (a gateway's permission to serve a caller) is valid. State changes are pushed to gateways, so this
 * time matters only for a gateway that does not read its messages and therefore has stale state.
 */
export const GRANT_MS = 1000;

export interface ServiceDependencies {
  readonly listener: Pick<CallListener, 'rates' | 'shares' | 'metrics'>;
  readonly backend: Pick<RestBackend, 'bearer'>;
  /** Returns the wall-clock time at which a token expires, or null if it never expires. */
  readonly expiryOf: (token: TokenId) => number | null;
  readonly invocations: Pick<
    Invocations,
    'resolution' | 'resolve' | 'invoke' | 'recordRejection' | 'lend' | 'recordLent'
  >;
  readonly onCalls: (calls: number) => void;
  readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs'>;
  readonly logger: Logger;
}

/**
 * Rejects an unknown token without waiting. The gateway then returns the connection, and the REST server waits for the
 * token and counts the authentication attempt.
 */
const neverWait = (): Promise<void> => Promise.reject(new ApiError('UNAUTHORIZED', 'unknown token'));

export class GatewayService {
  /**
   * Counts of the calls that gateways executed on a borrowed process, and of the calls that they forwarded to the
   * daemon.
   */
  readonly calls = { borrowed: 0, forwarded: 0 };
  readonly #deps: ServiceDependencies;

  constructor(dependencies: ServiceDependencies) {
    this.#deps = dependencies;
  }

  /**
   * Returns a grant (permission to serve calls) for the credentials, or null if they are refused for any reason. After
   * a refusal the gateway hands the connection back to the daemon, and the REST server tells the client the reason.
   */
  async authorize(query: Queries['authorize']['query']): Promise<Grant | null> {
    const { backend, listener, expiryOf, clock } = this.#deps;
    try {
      const principal = await authenticateBearer(query.authorization, backend, neverWait);
      const { own } = tenantAccessOf({ headers: { [TENANT_HEADER]: query.tenantHeader }, principal });
      if (!includes(principal.scope, 'submit') || principal.tokenId === null) return null;
      const { count, leftMs } = listener.rates.reserveCalls(principal.tokenId, query.credits);
      if (count === 0 && query.credits > 0) return null;
      const validMs = Math.min(GRANT_MS, (expiryOf(principal.tokenId) ?? Infinity) - clock.nowMs());
      return { tenant: own, validMs, credits: count, creditMs: leftMs };
    } catch (error) {
      if (error instanceof ApiError) return null;
      throw error;
    }
  }

  resolve({ name, tenant }: Target): Versions | null {
    const found = this.#deps.invocations.resolution(name, tenant);
    if (found === null) return null;
    const { main, canary, validMs } = found;
    return {
      main: versionOf(main),
      canary: canary ? { ...versionOf(canary.task), weight: canary.weight } : null,
      validMs: Math.min(GRANT_MS, validMs),
    };
  }

  /**
   * Executes a call that a gateway has forwarded, and never rejects. Resolves with null if the function name does not
   * resolve, in which case the REST server sends the error.
   */
  async forward(query: Queries['forward']['query'], socket: Socket): Promise<CallResponse | null> {
    const { listener, onCalls, clock, logger } = this.#deps;
    const startedAtMs = clock.monotonicMs();
    const response = await this.#execute(query, socket).catch((error: unknown) => {
      logger.error({ err: error, requestId: query.call.requestId }, 'request failed');
      return presentRefusal(INTERNAL_ERROR, query.call.requestId);
    });
    if (response === null) return null;
    this.calls.forwarded += 1;
    onCalls(1);
    const seconds = (clock.monotonicMs() - startedAtMs) / 1000;
    listener.metrics.observeRequest('POST', INVOKE_ROUTE, socket.destroyed ? 499 : response.status, seconds);
    return response;
  }

  /** Creates the lender of one gateway. */
  lender(send: LenderDependencies['send']): Lender {
    const { invocations, listener, onCalls, logger } = this.#deps;
    return new Lender({
      ...{ send, invocations, shares: listener.shares, logger },
      onCalls: (count, { isError, latencyMs }) => {
        this.calls.borrowed += count;
        onCalls(count);
        listener.metrics.observeRequest('POST', INVOKE_ROUTE, isError ? 422 : 200, latencyMs / 1000, count);
      },
    });
  }

  async #execute(query: Queries['forward']['query'], socket: Socket): Promise<CallResponse | null> {
    const { invocations, listener } = this.#deps;
    const { name, tenant, taskId, call } = query;
    const found = invocations.resolution(name, tenant);
    if (found === null) return null;
    const holder = holderOf(found.main);
    const release = listener.shares.take(holder, listener.shares.networkOf(socket));
    if (release === null) {
      const refusal = overShare(holder, true);
      invocations.recordRejection(found.main, { code: 'QUEUE_FULL', message: refusal.message });
      return presentRefusal(refusal, call.requestId);
    }
    // Use the version that the gateway picked. A second random pick would skew the traffic split towards the version
    // for which the gateway has no borrowed process.
    const drawn = [found.main, found.canary?.task].find((task) => task !== undefined && task.id === taskId);
    try {
      const answer = await invokeByName(invocations, query, call, () => socket.destroyed, drawn);
      return answer.ok
        ? presentCall(answer.value.result, call.requestId, answer.value.task.version ?? 1)
        : presentRefusal(failureToError(answer.error), call.requestId);
    } finally {
      release();
    }
  }
}

const versionOf = ({ id, version = 1, selection }: ResolvedTask): Version => ({
  taskId: id,
  version,
  qualifier: selection?.qualifier,
});
