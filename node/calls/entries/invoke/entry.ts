/** The entry `POST /functions/NAME/invoke`: the body is the event, and the response is the return value. */

import type { IncomingHttpHeaders } from 'node:http';
import { type ExecutedCall, MAX_EVENT_BYTES } from '../../../../protocols/schema/invocation.ts';
import type { JobOwner } from '../../../base/os/payload-thread.ts';
import { identify, needsToken } from '../../http/auth.ts';
import { calleeOf } from '../../http/callees.ts';
import { type ApiError, eventTooLarge, unwrap } from '../../http/errors.ts';
import { type Exchange, sendBody } from '../../http/exchange.ts';
import { preferredWaitMs } from '../../http/http-headers.ts';
import { checkEncoding, checkJsonType, readJsonBody } from '../../http/json-body.ts';
import type { Principal } from '../../http/principal.ts';
import { refuseUnknownKeys } from '../../http/unknown-keys.ts';
import { validated } from '../../http/validation.ts';
import type { ResolvedTask } from '../../routing/types.ts';
import { cacheHeader } from '../cache-header.ts';
import { type Control, lookUpCallee, payerOf } from '../control.ts';
import type { CallInput, Entry } from '../serve.ts';
import { InvokeParams, InvokeQuery } from './schema.ts';

export const INVOKE_ROUTE = '/functions/:name/invoke';
export const JSON_TYPE = 'application/json; charset=utf-8';
const EMPTY_EVENT = Buffer.from('{}');

/** A parsed query that has not been validated. */
export type Query = Readonly<Record<string, unknown>>;

/** Whether the request needs a durable run. */
export function needsRun(headers: IncomingHttpHeaders, query: Query): boolean {
  const { durable = false, max_slowdown, time_limit_seconds } = query;
  if ((headers['idempotency-key'] ?? max_slowdown ?? time_limit_seconds) !== undefined) return true;
  return (
    String(durable) !== 'false' || (headers.prefer !== undefined && preferredWaitMs({ headers }) !== null)
  );
}

interface InvokeRequest {
  readonly name: string;
  readonly query: Query;
  readonly requestId: string;
}

export class InvokeEntry implements Entry {
  readonly route = INVOKE_ROUTE;
  readonly #request: InvokeRequest;
  readonly #exchange: Exchange;
  readonly #control: Control;
  #input: CallInput = { event: EMPTY_EVENT };

  constructor(request: InvokeRequest, exchange: Exchange, control: Control) {
    this.#request = request;
    this.#exchange = exchange;
    this.#control = control;
  }

  async authenticate(countAnonymous: () => Promise<void>): Promise<Principal> {
    const { head, client } = this.#exchange;
    const principal = await identify(head.headers, client, this.#control, countAnonymous);
    if (principal === null) throw needsToken();
    return principal;
  }

  async select(principal: Principal | null): Promise<ResolvedTask> {
    const { name, query } = this.#request;
    const { head } = this.#exchange;
    checkEncoding(head);
    checkJsonType(head.headers);
    const callee = calleeOf({ headers: head.headers, principal }, name);
    // A body that is still arriving is read in its function's turns. The function may be replaced meanwhile.
    if (!this.#exchange.isComplete) {
      const early = await lookUpCallee(this.#control, principal, callee);
      await this.#control.charge(this.#exchange, early.ok ? payerOf(early.value) : null);
    }
    const body = await this.#exchange.readBody();
    const event = await eventOf(body, { tenant: callee.tenant, pace: this.#exchange.pace });
    this.#input = { event, wantsLogTail: Object.keys(query).length > 0 && wantsLogs(query) };
    const found = await lookUpCallee(this.#control, principal, callee);
    if (!found.ok) validated(InvokeParams, { name }, 'path');
    return unwrap(found);
  }

  prepare(): CallInput {
    return this.#input;
  }

  respond({ version = 1 }: ResolvedTask, result: ExecutedCall): void {
    const { requestId } = this.#request;
    const { coldStartMs, durationMs, logTail } = result;
    const coldStart = coldStartMs === undefined ? '' : `, cold-start;dur=${coldStartMs.toFixed(1)}`;
    const headers: Record<string, string> = {
      'fsched-request-id': requestId,
      'fsched-version': String(version),
      'server-timing': `handler;dur=${durationMs.toFixed(3)}${coldStart}`,
      'content-type': JSON_TYPE,
      ...cacheHeader(result),
    };
    if (logTail !== undefined) headers['fsched-log-tail'] = Buffer.from(logTail).toString('base64');
    if (result.type === 'value') return void sendBody(this.#exchange, 200, headers, result.value);
    const { failure, error } = result;
    const message = `${error.type}: ${error.message}`;
    const body = { code: 'UNPROCESSABLE', message, request_id: requestId, failure, exception: error };
    sendBody(this.#exchange, 422, headers, Buffer.from(JSON.stringify(body)));
  }

  refuse(error: ApiError): void {
    const headers = { 'fsched-request-id': this.#request.requestId, 'content-type': JSON_TYPE };
    const body = Buffer.from(JSON.stringify(error));
    sendBody(this.#exchange, error.statusCode, { ...headers, ...error.headers }, body);
  }
}

/** @throws ApiError if the query is invalid */
function wantsLogs(query: Query): boolean {
  refuseUnknownKeys(InvokeQuery, query);
  return validated(InvokeQuery, query, 'query').logs === true;
}

/** The body is the event, unless it must be converted from another encoding. @throws ApiError */
export async function eventOf(body: Buffer, owner: JobOwner): Promise<Buffer> {
  const event = (await readJsonBody(body, owner)) ?? EMPTY_EVENT;
  if (event.length > MAX_EVENT_BYTES) throw eventTooLarge();
  return event;
}
