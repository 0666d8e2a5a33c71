/** The context, route configuration and helpers that all route files share. */

import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox';
import type { FastifyBaseLogger, FastifyInstance, FastifyRequest } from 'fastify';
import type { NodeId } from '../../../../protocols/schema/fields.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { SigningKeys } from '../../../calls/entries/authorizers/signing-keys.ts';
import type { Authenticator } from '../../../calls/http/auth.ts';
import type { Client } from '../../../calls/http/client.ts';
import type { ConnectionShares } from '../../../calls/http/connection-shares.ts';
import type { ApiError } from '../../../calls/http/errors.ts';
import type { OpenResponses } from '../../../calls/http/open-responses.ts';
import type { RestOptions } from '../../../calls/http/options.ts';
import type { Principal, RouteScope } from '../../../calls/http/principal.ts';
import type { ApiServices } from '../../service/services.ts';
import type { Forwarder } from '../forward.ts';
import type { RawBodies } from '../lambda/raw-body.ts';
import type { RestMetrics } from '../metrics.ts';
import type { NextMaster } from '../next-master.ts';

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Marks a route that the receiving node serves itself. Requests for other routes are forwarded to the master. */
    readonly local?: boolean;
    /**
     * Set on routes that may hold their connection for a long time. Returns the name of what the request waits for, or
     * null if this request does not wait. Each name gets its own share of the tenant's connections.
     */
    readonly waitsFor?: (request: FastifyRequest) => string | null;
    /** Marks a response that is never complete, so that it can end without a broken connection. */
    readonly isEndless?: boolean;
    /** Marks a small request that can safely be resent to the next master with its Idempotency-Key. */
    readonly repeatable?: boolean;
    /** The error for a JSON body above the route's limit, if the usual limit or remedy would mislead. */
    readonly tooLarge?: (request: FastifyRequest) => ApiError;
    /** The required scope. Every route must declare it; unknown paths require `read`. */
    readonly scope?: RouteScope;
    /** Marks a route that skips authentication, because its response is the same for all callers and host names. */
    readonly isPublic?: boolean;
    /**
     * Marks a route that affects only the caller's tenant. A token that is restricted to a tenant may use such a
     * route.
     */
    readonly isTenantScoped?: boolean;
    /** Marks a route that a function may use without the scope. Its handler must limit what that function sees. */
    readonly admitsFunctions?: boolean;
    /** Describes the target of an audited request, briefly and without secrets. */
    readonly subject?: (request: FastifyRequest) => string;
  }
  interface FastifyRequest {
    /** The authenticated caller. Null before authentication, and for an anonymous caller. */
    principal: Principal | null;
    /** Whether this node handles the request from its own state, even if it is not the master. */
    isLocal: boolean;
    /**
     * The JSON text of `body`, for resending the request and for passing it to programs. Set only on repeatable
     * routes.
     */
    bodyText: string | null;
  }
}

export type App = FastifyInstance<
  Server,
  IncomingMessage,
  ServerResponse,
  FastifyBaseLogger,
  TypeBoxTypeProvider
>;

export interface RouteContext extends ApiServices {
  readonly authenticator: Authenticator;
  readonly responses: Pick<OpenResponses, 'watch'>;
  readonly signingKeys: Pick<SigningKeys, 'current'>;
  readonly clientOf: (request: FastifyRequest) => Client;
  /** The member that forwarded the request over the mesh, or null if it arrived at this node's own listener. */
  readonly senderOf: (request: FastifyRequest) => NodeId | null;
  readonly options: RestOptions;
  readonly metrics: RestMetrics;
  readonly nextMaster: NextMaster;
  readonly forwarder: Forwarder;
  /** The bodies of the requests that AWS clients sign. */
  readonly bodies: RawBodies;
  readonly newKey: () => string;
  /** The connection shares of the listener that serves these routes. */
  readonly shares: ConnectionShares;
  readonly clock: Clock;
  /** Returns a function's URL, or null if this node serves no function URLs. */
  readonly functionUrlOf: (owner: Pick<Task, 'name' | 'tenant'>) => string | null;
  /** Aborts when the server stops, which ends open-ended responses such as event streams. */
  readonly stopping: AbortSignal;
}

/**
 * Builds the `waitsFor` setting for a route that waits only if the query has the given parameter. The query is not yet
 * validated.
 */
export const waitsWith =
  (parameter: string, subject: string) =>
  ({ query }: FastifyRequest): string | null =>
    ['0', 'false'].includes(String((query as Record<string, unknown>)[parameter] ?? false)) ? null : subject;
