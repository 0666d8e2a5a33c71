/**
 * Forwards requests that need the master and relays its responses. If the master is lost before it responds,
 * repeatable requests (reads, and small JSON requests with an Idempotency-Key) are resent to the next master, so the
 * client sees a single response.
 */

import { type Duplex, Readable } from 'node:stream';
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Cancel, Clock, Logger, Random } from '../../base/lib/ports.ts';
import { type Client, encodeClaim, loggedAddress } from '../../calls/http/client.ts';
import { ApiError, noMaster } from '../../calls/http/errors.ts';
import {
  CLAIM_HEADER,
  CLIENT_ADDRESS_HEADER,
  hasBody,
  isRead,
  loggable,
} from '../../calls/http/http-headers.ts';
import type { RestOptions } from '../../calls/http/options.ts';
import { traceOf } from '../../calls/http/request-trace.ts';
import type { Authority } from '../service/local-node.ts';
import type { ApiServices } from '../service/services.ts';
import { jsonTooLarge } from './body-limits.ts';
import { drainRest } from './linger.ts';
import type { NextMaster } from './next-master.ts';
import { upgradeNeeded } from './older-master.ts';
import { type RelayOutcome, relay } from './relay.ts';
import { clientSignal } from './request-state.ts';
import { waitLimitHeader } from './wait-limit.ts';

type Other = Extract<Authority, { kind: 'other' }>;

export interface ForwarderDependencies extends Pick<ApiServices, 'localNode' | 'cluster'> {
  readonly nextMaster: NextMaster;
  readonly clientOf: (request: FastifyRequest) => Client;
  readonly logger: Logger;
  readonly clock: Clock;
  readonly random: Random;
  /** Called with the outcome of each attempt. */
  readonly onAttempt: (outcome: RelayOutcome | 'unreachable') => void;
}

/** A request that is being forwarded. */
interface ForwardedRequest {
  readonly request: FastifyRequest;
  readonly reply: FastifyReply;
  /** A buffer can be resent, but a stream cannot. */
  readonly body: Buffer | Readable | null;
  readonly repeatable: boolean;
  readonly key: string | null;
}

type AttemptResult = 'finished' | 'resendable' | 'failed';

export class Forwarder {
  readonly #options: RestOptions;
  readonly #deps: ForwarderDependencies;

  constructor(options: RestOptions, dependencies: ForwarderDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /**
   * Hijacks the reply and relays the master's response. If this node has become the master meanwhile, returns the
   * request body instead, for local processing.
   * @throws ApiError NO_MASTER if no master is reachable, CONFLICT if the master lacks the route
   */
  async forward(
    request: FastifyRequest,
    reply: FastifyReply,
    payload: Readable,
  ): Promise<Readable | undefined> {
    const forwarded = await this.#prepare(request, reply, payload);
    const { clock } = this.#deps;
    const hungUp = clientSignal(reply);
    let deadline = clock.monotonicMs() + this.#options.masterWaitMs;
    for (;;) {
      const begunAtMs = clock.monotonicMs();
      const authority = this.#deps.localNode.authority();
      if (authority.kind === 'self') return this.#serveHere(forwarded, payload);
      if (authority.kind === 'none' && this.#isPast(deadline))
        throw noMaster(authority.reason, authority.retryAfterSeconds);
      if (authority.kind === 'other') {
        const result = await this.#attempt(authority, forwarded, hungUp);
        if (result === 'finished') return undefined;
        // Restart the deadline for finding a master, because the forwarded request may have waited a long time for a
        // run before the master was lost.
        const lastedMs = clock.monotonicMs() - begunAtMs;
        if (lastedMs > this.#options.masterWaitMs / 10)
          deadline = begunAtMs + lastedMs + this.#options.masterWaitMs;
        if (result === 'failed' || this.#isPast(deadline)) throw unreachable(authority);
      }
      await this.#deps.nextMaster.untilOther(authority, this.#options.masterRetryMs, hungUp);
      if (reply.raw.destroyed) return this.#giveUp(forwarded);
    }
  }

  /**
   * Resends a request to the next master, with the same idempotency key, after this node lost the leadership while
   * handling it. Returns false if the request is not repeatable or there is no other master.
   */
  async takeOver(request: FastifyRequest, reply: FastifyReply): Promise<boolean> {
    const { config } = request.routeOptions;
    if (config.repeatable !== true || request.bodyText === null || reply.sent) return false;
    const { localNode, nextMaster } = this.#deps;
    const authority = localNode.authority();
    // During a leadership transfer, this node remains the master until its successor takes over.
    if (authority.kind === 'self')
      await nextMaster.untilOther(authority, this.#options.electionGraceMs, clientSignal(reply));
    if (localNode.authority().kind === 'self') return false;
    const body = Readable.from([Buffer.from(request.bodyText)], { objectMode: false });
    return this.forward(request, reply, body).then(
      (isOurs) => isOurs === undefined,
      () => false,
    );
  }

  async #prepare(request: FastifyRequest, reply: FastifyReply, payload: Readable): Promise<ForwardedRequest> {
    const config = request.routeOptions.config;
    if (!hasBody(request.raw))
      return { request, reply, body: null, repeatable: isRead(request.method), key: null };
    if (config.repeatable !== true) return { request, reply, body: payload, repeatable: false, key: null };
    const given = request.headers['idempotency-key'];
    const key = typeof given === 'string' ? given : this.#deps.random.id();
    const body = await collect(request, payload);
    return { request, reply, body, repeatable: true, key };
  }

  /** Forwards the request once, and reports whether it is finished or may be resent. */
  async #attempt(master: Other, forwarded: ForwardedRequest, hungUp: AbortSignal): Promise<AttemptResult> {
    const { request, reply } = forwarded;
    const { stream: opening, unwatch } = this.#open(master, forwarded.repeatable, hungUp);
    const client = this.#deps.clientOf(request);
    const address = loggedAddress(client);
    let outdated = null as ApiError | null;
    try {
      const stream = await opening;
      if (stream === null) {
        this.#deps.onAttempt('unreachable');
        // Nothing has been sent yet, so any request is safe to retry.
        return 'resendable';
      }
      const outcome = await relay(stream, {
        request: request.raw,
        response: reply.raw,
        body: forwarded.body,
        extraHeaders: {
          ...(forwarded.key !== null && { 'idempotency-key': forwarded.key }),
          ...(address !== undefined && { [CLIENT_ADDRESS_HEADER]: address }),
          ...(client.claim && { [CLAIM_HEADER]: encodeClaim(client.claim) }),
          ...traceOf(request),
          ...waitLimitHeader(request, this.#deps.clock),
        },
        authorization: request.principal?.trusted ? null : (request.headers.authorization ?? null),
        servedBy: master.master,
        lacksRoute: (status, body) => {
          outdated = upgradeNeeded(request, { status, body }, () => this.#deps.cluster.view());
          return outdated !== null;
        },
        onAnswer: () => {
          unwatch();
          reply.hijack();
        },
      });
      this.#deps.onAttempt(outcome);
      if (outdated !== null) throw outdated;
      return this.#conclude(outcome, master, forwarded);
    } finally {
      unwatch();
    }
  }

  #conclude(outcome: RelayOutcome, master: Other, forwarded: ForwardedRequest): AttemptResult {
    const { request, repeatable } = forwarded;
    if (outcome === 'answered') {
      drainRest(request.raw, this.#deps.clock, this.#options.lingerMs);
      return 'finished';
    }
    if (outcome === 'gone') {
      this.#giveUp(forwarded);
      return 'finished';
    }
    this.#deps.logger.debug({ master: master.master, url: loggable(request.url), outcome }, 'forward failed');
    return repeatable ? 'resendable' : 'failed';
  }

  /**
   * Opens a stream to the master. The stream is destroyed when the master changes, because a dead machine does not
   * close its connections. A request that cannot be resent first gets a grace period: after a leadership transfer, the
   * old master's response may arrive later than the news of the election.
   */
  #open(
    master: Other,
    isRepeatable: boolean,
    hungUp: AbortSignal,
  ): { readonly stream: Promise<Duplex | null>; readonly unwatch: Cancel } {
    const opening = master.open().catch(() => null);
    const lost = Promise.withResolvers<null>();
    const giveUp = (): void => {
      lost.resolve(null);
      // The stream may be open already, or may open after the attempt was abandoned.
      void opening.then((stream) => stream?.on('error', () => {}).destroy());
    };
    let isOpen = false;
    let cancelGrace: Cancel | null = null;
    void opening.then(() => {
      isOpen = true;
    });
    const unwatch = this.#deps.nextMaster.onOther(master, () => {
      if (isRepeatable || !isOpen) giveUp();
      else cancelGrace ??= this.#deps.clock.after(this.#options.electionGraceMs, giveUp);
    });
    hungUp.addEventListener('abort', giveUp);
    return {
      stream: Promise.race([opening, lost.promise]),
      unwatch: () => {
        unwatch();
        cancelGrace?.();
        hungUp.removeEventListener('abort', giveUp);
      },
    };
  }

  #serveHere(forwarded: ForwardedRequest, payload: Readable): Readable {
    if (!Buffer.isBuffer(forwarded.body)) return payload;
    if (forwarded.key !== null) forwarded.request.raw.headers['idempotency-key'] = forwarded.key;
    return Readable.from([forwarded.body], { objectMode: false });
  }

  #giveUp({ reply }: ForwardedRequest): undefined {
    reply.hijack();
    reply.raw.destroy();
  }

  #isPast(deadline: number): boolean {
    return this.#deps.clock.monotonicMs() >= deadline;
  }
}

const unreachable = (master: Other): ApiError =>
  noMaster(
    `lost the connection to the master (${master.master}) before it responded; try again after the election`,
  );

async function collect(request: FastifyRequest, payload: Readable): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let size = 0;
  // Use listeners, because leaving a `for await` loop early would destroy the request and lose the error response.
  await new Promise<void>((resolve, reject) => {
    const onData = (chunk: Buffer) => {
      size += chunk.length;
      chunks.push(chunk);
      if (size <= request.routeOptions.bodyLimit) return;
      payload.off('data', onData);
      reject(jsonTooLarge(request));
    };
    payload.on('data', onData);
    payload.once('end', resolve);
    payload.once('error', reject);
    payload.once('close', () => reject(new ApiError('BAD_REQUEST', 'the body ended early')));
  });
  return Buffer.concat(chunks, size);
}
