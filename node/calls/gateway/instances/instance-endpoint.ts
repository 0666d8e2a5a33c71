/** Admits the requests that one process sends to its own endpoint of the API, as calls of its function. */
import { hash } from 'node:crypto';
import { MAX_CHAIN, SUSPECTED_LOOP } from '../../../../protocols/schema/callers.ts';
import { readTraceParent } from '../../../../protocols/schema/trace.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import {
  CREDENTIALS_PATH,
  type InstanceIdentity,
  type Origin,
} from '../../../worker/process/instance-apis.ts';
import { isInvocation } from '../../entries/api-entries.ts';
import { bearerTokenOf } from '../../http/auth.ts';
import { clientOfFunction } from '../../http/client.ts';
import { ApiError, INTERNAL_ERROR, toApiError } from '../../http/errors.ts';
import { type Exchange, sendBody } from '../../http/exchange.ts';
import { LambdaError, lambdaErrorOf } from '../../http/lambda/errors.ts';
import { ALGORITHM } from '../../http/lambda/sigv4.ts';
import type { SocketExchange } from '../clients/socket-exchange.ts';
import { chooseOrigin, LoopWatch } from './origins.ts';

/** AWS's clients fetch credentials again before they expire. These last as long as the process. */
const CREDENTIALS_MS = 12 * 3_600_000;
const STATUS_URL = /^\/runs\/[\w-]+\/?(?:\?|$)/;
const JSON_HEADERS = { 'content-type': 'application/json' };

export interface InstanceEndpointDependencies {
  /** The calls in progress in the process. */
  readonly origins: () => Promise<readonly Origin[]> | readonly Origin[];
  readonly clock: Pick<Clock, 'nowMs'>;
}

export class InstanceEndpoint {
  readonly identity: InstanceIdentity;
  readonly #deps: InstanceEndpointDependencies;
  /** The requests in progress, by the id of their origin. */
  readonly #pending = new Map<string, number>();
  readonly #loops = new LoopWatch();

  constructor(identity: InstanceIdentity, dependencies: InstanceEndpointDependencies) {
    this.identity = identity;
    this.#deps = dependencies;
  }

  /** Gives the exchange its function's identity. Returns false after responding to it instead. Never rejects. */
  async admit(exchange: SocketExchange): Promise<boolean> {
    const { head } = exchange;
    try {
      this.#authenticate(head.headers.authorization ?? '');
      if (head.method === 'GET' && head.url === CREDENTIALS_PATH) return this.#sendCredentials(exchange);
      if (head.method === 'GET' && STATUS_URL.test(head.url)) {
        // Polling is no link in a chain of calls, and must not look like a loop.
        exchange.client = clientOfFunction({ calls: [], callers: [this.identity.caller] });
        return true;
      }
      if (!isInvocation(head))
        throw new ApiError(
          'FORBIDDEN',
          "a function's own endpoint serves only POST /functions/NAME/invoke, Lambda's Invoke and GET /runs/ID; write TENANT%2FNAME for a function of another tenant",
        );
      this.#identify(exchange, this.identity.origins ?? (await this.#deps.origins()));
      return !exchange.isClosed;
    } catch (error) {
      refuse(exchange, toApiError(error) ?? INTERNAL_ERROR);
      return false;
    }
  }

  /**
   * The connection proves who calls. A signature is not verified, because a function with keys of its own signs with
   * those. The timing of the comparison is visible only to the process that has the token.
   */
  #authenticate(authorization: string): void {
    const { token } = this.identity;
    if (authorization.startsWith(ALGORITHM) || (bearerTokenOf(authorization) ?? authorization) === token)
      return;
    throw new ApiError(
      'UNAUTHORIZED',
      'send "Authorization: Bearer $FSCHED_API_TOKEN" with the value of this process',
      {
        'www-authenticate': 'Bearer realm="fsched"',
      },
    );
  }

  #sendCredentials(exchange: Exchange): false {
    const digest = hash('sha256', this.identity.token);
    const credentials = {
      AccessKeyId: `FSI${digest.slice(0, 17).toUpperCase()}`,
      SecretAccessKey: digest.slice(17),
      Token: 'fsched',
      Expiration: new Date(this.#deps.clock.nowMs() + CREDENTIALS_MS).toISOString().replace(/\.\d+/, ''),
    };
    sendBody(exchange, 200, JSON_HEADERS, Buffer.from(JSON.stringify(credentials)));
    return false;
  }

  #identify(exchange: SocketExchange, origins: readonly Origin[]): void {
    const { caller, calls } = this.identity;
    const { headers, url } = exchange.head;
    const returning = origins.filter(({ callers }) => callers?.includes(caller));
    const mayLoop = this.#loops.note(url.replace(/\?.*/, ''), returning);
    const origin = chooseOrigin(origins, headers.traceparent, ({ id }) => this.#pending.get(id) ?? 0);
    const callers = [...(origin?.callers ?? (mayLoop ? [SUSPECTED_LOOP] : [])), caller];
    if (callers.length > MAX_CHAIN)
      throw new LambdaError(
        'BAD_REQUEST',
        'RecursiveInvocationException',
        `this call would follow ${MAX_CHAIN} others in one chain, so it is taken for a loop: ${[...new Set(callers)].join(', ')}`,
      );
    exchange.client = clientOfFunction({ calls, callers });
    // A guess could put the call into the trace of another request.
    if (origins.length === 1 && origin?.traceparent && readTraceParent(headers.traceparent) === null)
      headers.traceparent = origin.traceparent;
    if (origin === undefined || exchange.isClosed) return;
    this.#count(origin.id, 1);
    exchange.onClose(() => this.#count(origin.id, -1));
  }

  #count(id: string, change: 1 | -1): void {
    const count = (this.#pending.get(id) ?? 0) + change;
    if (count > 0) this.#pending.set(id, count);
    else this.#pending.delete(id);
  }
}

function refuse(exchange: Exchange, error: ApiError): void {
  const own = {
    status: error.statusCode,
    headers: { ...JSON_HEADERS, ...error.headers },
    body: JSON.stringify(error),
  };
  const { status, headers, body } = /^\/\d{4}-/.test(exchange.head.url) ? lambdaErrorOf(error) : own;
  sendBody(exchange, status, headers, Buffer.from(body));
}
