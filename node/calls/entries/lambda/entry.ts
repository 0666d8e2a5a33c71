/**
 * The entries for Lambda's synchronous Invoke and for InvokeWithResponseStream.
 * https://docs.aws.amazon.com/lambda/latest/api/API_Invoke.html
 */

import type { ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import { executedVersionOf } from '../../../../protocols/schema/lambda.ts';
import { orNull } from '../../../base/lib/or-null.ts';
import { calleeOf } from '../../http/callees.ts';
import { holderOf } from '../../http/connection-shares.ts';
import { ApiError, unwrap } from '../../http/errors.ts';
import { type Exchange, sendBody } from '../../http/exchange.ts';
import { checkEncoding } from '../../http/json-body.ts';
import { identifySigner } from '../../http/lambda/authenticate.ts';
import { lambdaErrorOf } from '../../http/lambda/errors.ts';
import type { Principal } from '../../http/principal.ts';
import { tenantAccessOf } from '../../http/tenancy.ts';
import { unknownKeyWarning } from '../../http/unknown-keys.ts';
import type { ResolvedTask } from '../../routing/types.ts';
import type { Control, Payer } from '../control.ts';
import { lookUpCallee, payerOf } from '../control.ts';
import type { Query } from '../invoke/entry.ts';
import type { CallInput, Entry } from '../serve.ts';
import type { encodeEvent } from './event-encoding.ts';
import {
  type InvokeRequest,
  parseInvoke,
  referenceOf,
  refuseUnpublished,
  retryKeyOf,
} from './invoke-request.ts';
import { type CallFacts, type InvokeResult, presentResult } from './invoke-result.ts';
import { CollectedStream, EventStream } from './response-streams.ts';

export const LAMBDA_INVOKE = '/2015-03-31/functions/:name/invocations';
export const LAMBDA_STREAM = '/2021-11-15/functions/:name/response-streaming-invocations';
const QUERY = { properties: { Qualifier: {} } };
const UNKNOWN_OUTCOME: ExecutedCall = {
  type: 'error',
  failure: 'crash',
  error: {
    type: 'Error',
    message: "the node failed during the call, which may have run; see the node's log",
    stack: '',
  },
  durationMs: 0,
};

/** Importing a module again costs more than the rest of a call. */
let loadedEncoder: typeof encodeEvent | undefined;

interface LambdaRequest {
  readonly route: string;
  readonly name: string;
  readonly query: Query;
  readonly requestId: string;
}

export class LambdaEntry implements Entry {
  readonly route: string;
  readonly #request: LambdaRequest;
  readonly #exchange: Exchange;
  readonly #control: Control;
  /** The headers of every response. */
  readonly #headers: Record<string, string>;
  #asked: InvokeRequest | undefined;
  #encode: typeof encodeEvent | undefined;
  /** The key that this attempt has claimed from the retry guard, until it is settled. */
  #claimed: string | null = null;
  /** Set while the call may have started. */
  #call: { task: ResolvedTask; readonly stream: CollectedStream | EventStream } | null = null;

  constructor(request: LambdaRequest, exchange: Exchange, control: Control) {
    this.route = request.route;
    this.#request = request;
    this.#exchange = exchange;
    this.#control = control;
    const warning = unknownKeyWarning(QUERY, request.query);
    this.#headers = { 'x-amzn-requestid': request.requestId, ...(warning && { 'fsched-warning': warning }) };
  }

  authenticate(countAnonymous: () => Promise<void>): Promise<Principal> {
    this.#call = null;
    const exchange = this.#exchange;
    const { head, client, pace } = exchange;
    // The signature covers the body, so both are the tenant's work before the caller is verified.
    const readBody = async (principal: Principal): Promise<Buffer> => {
      const tenant = orNull(() => tenantAccessOf({ headers: head.headers, principal }).own);
      if (tenant !== null) await this.#control.charge(exchange, await this.#payerIn(tenant));
      return exchange.readBody();
    };
    return identifySigner({ head, client, pace, readBody }, this.#control, countAnonymous);
  }

  async select(principal: Principal | null): Promise<ResolvedTask | null> {
    const { name, query } = this.#request;
    const { head, client } = this.#exchange;
    const isStreamed = this.route === LAMBDA_STREAM;
    checkEncoding(head);
    const caller = { headers: head.headers, principal };
    this.#asked ??= await parseInvoke(
      name,
      query.Qualifier?.toString(),
      caller,
      await this.#exchange.readBody(),
      this.#exchange.pace,
    );
    const { reference, type } = this.#asked;
    if (type === 'Event')
      throw new ApiError('BAD_REQUEST', 'InvocationType must be one of RequestResponse, DryRun');
    const callee = calleeOf(caller, reference);
    const task = unwrap(await lookUpCallee(this.#control, principal, callee));
    refuseUnpublished(task);
    if (type === 'DryRun') {
      this.#exchange.send(204, Object.entries(this.#headers), Buffer.alloc(0));
      return null;
    }
    if (isStreamed) this.#encode = loadedEncoder ??= (await import('./event-encoding.ts')).encodeEvent;
    const key = retryKeyOf(head, principal);
    if (key === null || this.#claimed !== null) return task;
    const waiter = isStreamed ? null : { ...holderOf(task), address: client.address };
    const earlier = await this.#control.retries.claim({ key, tenant: holderOf(task).tenant, waiter });
    if (earlier === null) this.#claimed = key;
    else this.#send(earlier);
    return earlier === null ? task : null;
  }

  prepare(task: ResolvedTask): CallInput {
    const { event, wantsLogTail } = this.#asked as InvokeRequest;
    const encode = this.#encode;
    const { clock } = this.#control;
    const stream = encode
      ? new EventStream(this.#exchange, { encode, facts: this.#factsOf(task), headers: this.#headers, clock })
      : new CollectedStream();
    this.#call = { task, stream };
    return { event, wantsLogTail, stream };
  }

  follow(successor: ResolvedTask): void {
    if (this.#call === null) return;
    this.#call.task = successor;
    if (this.#call.stream instanceof EventStream) this.#call.stream.facts = this.#factsOf(successor);
  }

  async respond(task: ResolvedTask, result: ExecutedCall): Promise<void> {
    const stream = this.#call?.stream;
    const response =
      stream instanceof CollectedStream
        ? presentResult(await stream.resultOf(result, this.#exchange.pace), this.#factsOf(task))
        : null;
    const type = this.#exchange.isClosed ? 'abandoned' : 'delivered';
    if (this.#claimed !== null) this.#control.retries.settle(this.#claimed, { type, response });
    [this.#claimed, this.#call] = [null, null];
    if (response !== null) this.#send(response);
    else if (stream instanceof EventStream) await stream.complete(result);
  }

  refuse(error: ApiError): void {
    // Respond that the call's outcome is unknown instead of sending a 500, after which an SDK would repeat the call.
    if (error.code === 'INTERNAL' && this.#call !== null)
      return void this.respond(this.#call.task, UNKNOWN_OUTCOME);
    if (this.#claimed !== null) this.#control.retries.settle(this.#claimed, { type: 'not-started' });
    const { status, headers, body } = lambdaErrorOf(error);
    sendBody(this.#exchange, status, { ...this.#headers, ...headers }, Buffer.from(body));
  }

  /** An unknown function's body is charged to no tenant, because its signer can name any. */
  async #payerIn(tenant: string): Promise<Payer | null> {
    const reference = orNull(() =>
      referenceOf(this.#request.name, this.#request.query.Qualifier?.toString()),
    );
    const found = reference === null ? null : await this.#control.lookUp('function', reference, tenant);
    return found?.ok ? payerOf(found.value) : null;
  }

  #send({ headers, payload }: InvokeResult): void {
    sendBody(this.#exchange, 200, { ...this.#headers, ...headers }, payload);
  }

  #factsOf(task: ResolvedTask): CallFacts {
    return {
      requestId: this.#request.requestId,
      wantsLogTail: this.#asked?.wantsLogTail === true,
      version: executedVersionOf(task, task.selection !== undefined),
    };
  }
}
