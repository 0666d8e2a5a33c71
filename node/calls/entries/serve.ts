/**
 * The path of every direct call: authenticate, limit, resolve, share, execute and record. It is the same for all
 * entries, and runs in a gateway.
 */

import { CLIENT_CLOSED, isStrangersStatus } from '../../../protocols/schema/call-outcomes.ts';
import { isServer } from '../../../protocols/schema/function.ts';
import type { Call, ExecutedCall } from '../../../protocols/schema/invocation.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { readTraceParent, type TraceParent } from '../../../protocols/schema/trace.ts';
import { checkScope } from '../http/auth.ts';
import { outputRefused, seesOutput } from '../http/callees.ts';
import { loggedAddress } from '../http/client.ts';
import { type ApiError, INTERNAL_ERROR, toApiError, unwrap } from '../http/errors.ts';
import type { Exchange } from '../http/exchange.ts';
import { loggablePath } from '../http/http-headers.ts';
import { isStillAuthenticated } from '../http/open-responses.ts';
import type { Principal } from '../http/principal.ts';
import { anonymousCounter, callerCounter, publicCallCounter } from '../http/rate-limits.ts';
import { beginRequestSpan } from '../http/request-trace.ts';
import { drawVersion } from '../routing/resolver.ts';
import type { Refusal, ResolvedTask } from '../routing/types.ts';
import type { Control } from './control.ts';
import { payerOf } from './control.ts';
import { watchCredentials } from './revocation.ts';

const GAVE_UP = 'its client gave up waiting for a response';

export type CallInput = Pick<Call, 'event' | 'wantsLogTail' | 'stream'>;

/**
 * How one request is decoded and answered. The methods are called in this order, and each may throw an `ApiError` to
 * refuse the request. If the selected version is deleted before the call starts, the order begins again, because the
 * next version may have other access rules.
 */
export interface Entry {
  /** The label in metrics, and by default in traces. */
  readonly route: string;
  /** The path pattern of the tenant's route that `authenticate` has matched. Metrics omit it, to bound their labels. */
  readonly routePath?: string | undefined;
  /** When the response began, if it is a WebSocket or an event stream, whose length says nothing about its speed. */
  readonly endlessSinceMs?: number | undefined;
  /** Set by `refuse` if the request was not admitted and its function is known, and by `respond` for a 5xx. */
  readonly refusal?: Refusal | undefined;
  /**
   * Returns the caller, or null if the call needs no fsched credentials.
   * @param countAnonymous counts the request against its address, once; call it before costly work for a stranger
   */
  authenticate(countAnonymous: () => Promise<void>): Promise<Principal | null>;
  /** Returns the function to call, or null after responding without a call. */
  select(principal: Principal | null): Promise<ResolvedTask | null>;
  /**
   * Returns null after responding without a call.
   * @param task the version that was drawn
   */
  prepare(task: ResolvedTask): Promise<CallInput> | CallInput | null;
  /** A newer version takes the prepared call, which has waited for a deploy. */
  follow?(successor: ResolvedTask): void;
  respond(task: ResolvedTask, result: ExecutedCall): Promise<void> | void;
  refuse(error: ApiError): void;
}

export type OpenEntry = (exchange: Exchange, control: Control, requestId: string) => Entry;

/** Serves one request. Never rejects. */
export async function serve(open: OpenEntry, exchange: Exchange, control: Control): Promise<void> {
  const { clock, logger } = control;
  const { method, url, headers } = exchange.head;
  const requestId = control.random.id();
  const startedAtMs = clock.monotonicMs();
  const entry = open(exchange, control, requestId);
  let traceparent: TraceParent | null = readTraceParent(headers.traceparent);
  let span: ReturnType<typeof beginRequestSpan> = null;
  let isCharged = false;
  let abandoned: Refusal | undefined;
  let mistaken: Refusal | undefined;
  let called: ResolvedTask | undefined;
  let hasError = false;
  let isLogged = false;
  const observe = (refusal: Refusal | undefined): void => {
    const status = exchange.status ?? CLIENT_CLOSED;
    const seconds = (clock.monotonicMs() - startedAtMs) / 1000;
    control.observe(exchange, { route: entry.route, status, seconds, traceparent, refusal });
  };
  // A request is logged as soon as its client leaves, because a call that hangs may go on for hours.
  const log = (): void => {
    if (isLogged) return;
    isLogged = true;
    const { refusal } = entry;
    const status = exchange.status ?? CLIENT_CLOSED;
    const monotonicMs = clock.monotonicMs();
    const durationMs = (entry.endlessSinceMs ?? monotonicMs) - startedAtMs;
    const failed = status >= 500 || (hasError && !refusal?.isVoid);
    control.logRequest(exchange.head, {
      task: called,
      refusal,
      requestId,
      status,
      durationMs,
      failed,
      monotonicMs,
    });
  };
  try {
    for (;;) {
      const hadArrived = exchange.isComplete;
      const principal = await admit(entry, exchange, control);
      // Only admitted requests get a span, so that a flood of refused ones does not reach the traces.
      span ??= beginRequestSpan(control, method, entry.routePath ?? entry.route, traceparent);
      traceparent = span?.at ?? traceparent;
      const selected = await entry.select(principal);
      if (selected === null) break;
      let task = drawVersion(selected, control.random);
      called = task;
      const turn = control.charge(exchange, payerOf(task));
      isCharged = true;
      if (turn !== undefined) await turn;
      control.hold(exchange, task);
      const input = entry.prepare(task);
      if (input === null) break;
      const { event, stream, wantsLogTail = false } = input instanceof Promise ? await input : input;
      // A client can hold back its body until its token is revoked, and its tenant's name belongs to another.
      const isStale = !hadArrived && Boolean(principal?.tokenId);
      if (
        isStale &&
        !(await isStillAuthenticated(headers.authorization, exchange.client, control.authenticator))
      )
        continue;
      const hidesOutput = !seesOutput(principal, tenantOf(task));
      if (hidesOutput && wantsLogTail) throw outputRefused();
      const own: Call = { requestId, event, wantsLogTail, stream };
      const plain = principal?.callers ? { ...own, callers: principal.callers } : own;
      const call = traceparent === null ? plain : { ...plain, traceparent };
      const unwatch = call.stream && principal?.tokenId ? watchCredentials(exchange, control) : null;
      const invoked = control.invoke(task, call, exchange, (successor) => {
        task = successor;
        called = successor;
        entry.follow?.(successor);
      });
      const onFailed = (): void => {
        abandoned = { tenant: tenantOf(task), reference: task.id, cause: GAVE_UP, outcome: 'abandoned' };
        observe(abandoned);
      };
      const end = control.abandoned.watch(exchange, task.id, onFailed, log);
      let answer: Awaited<typeof invoked>;
      try {
        answer = await invoked;
      } finally {
        end();
        unwatch?.();
      }
      // The call has counted as a failure already, and the function may have been repaired since.
      abandoned =
        abandoned && answer.ok ? { ...abandoned, outcome: answer.value.type, isVoid: true } : undefined;
      if (!answer.ok && answer.error.code === 'NOT_FOUND') continue;
      hasError = answer.ok && answer.value.type === 'error';
      if (answer.ok && !stream) mistaken = asMistake(task, answer.value);
      const responded = entry.respond(task, hidesOutput ? withoutStack(unwrap(answer)) : unwrap(answer));
      if (responded !== undefined) await responded;
      break;
    }
  } catch (error) {
    const known = toApiError(error);
    const client = loggedAddress(exchange.client);
    if (known === null) logger.error({ err: error, requestId, route: entry.route, client }, 'request failed');
    // A flood of refused requests must not delay the requests whose tenant is not known yet.
    if (!isCharged) await control.charge(exchange, null);
    entry.refuse(known ?? INTERNAL_ERROR);
  }
  span?.end(exchange.status, { 'url.path': loggablePath(url), ...(called && { 'faas.name': called.name }) });
  observe(abandoned ?? mistaken ?? entry.refusal);
  log();
}

/**
 * A web server gets a call's event as a POST, and fails the call with any status but 2xx. If that is a status such as
 * 404 or 501, the server works and the caller is mistaken, like a visitor who gets the same status at its URL.
 */
function asMistake(task: ResolvedTask, result: ExecutedCall): Refusal | undefined {
  if (result.type !== 'error' || !isServer(task)) return undefined;
  const { type } = result.error;
  const [, status] = /^Server\.Status(\d+)$/.exec(type) ?? [];
  if (status === undefined || !isStrangersStatus(Number(status))) return undefined;
  return { tenant: tenantOf(task), reference: task.id, cause: type, outcome: 'error', isVoid: true };
}

const withoutStack = (result: ExecutedCall): ExecutedCall =>
  result.type === 'error' ? { ...result, error: { ...result.error, stack: '' } } : result;

async function admit(entry: Entry, { client }: Exchange, control: Control): Promise<Principal | null> {
  let counted: Promise<void> | undefined;
  const countAnonymous = (): Promise<void> =>
    (counted ??= (async () => control.count(anonymousCounter(client)))());
  let principal: Principal | null;
  try {
    principal = await entry.authenticate(countAnonymous);
  } catch (error) {
    await countAnonymous();
    throw error;
  }
  const counter = principal === null ? publicCallCounter(client) : callerCounter(client, principal, 'call');
  const renewal = counter === null ? undefined : control.count(counter);
  if (renewal !== undefined) await renewal;
  if (principal !== null) checkScope(principal, 'invoke');
  return principal;
}
