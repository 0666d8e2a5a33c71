/** Calls a handler in any of Lambda's styles: return value, promise, callback or `context.succeed`. */
import type { ReceivedCall } from './channel.ts';
import { IS_LEGACY } from './legacy.ts';
import { createResponseStream, type Outlet } from './response-stream.ts';
import { isResponse, resultOf, runtimeError } from './results.ts';

type Callback = (error?: unknown, value?: unknown) => void;
export type HandlerFunction = (event: unknown, context: object, callback: Callback) => unknown;

export interface LoadedHandler {
  readonly handler: HandlerFunction;
  /** The object that has the handler as a property. The handler is called with this object as `this`. */
  readonly owner: unknown;
}

/** Receives the result of a call. The first result ends the call. */
export interface Completion {
  resolve(value: unknown): void;
  reject(error: unknown): void;
  /** Runs if the event loop becomes empty before there is a result. */
  onIdle(): void;
}

function refuseHttpContext(): never {
  throw new TypeError(
    "the handler uses an HTTP response object, as in OpenFaaS or Express, but its second argument is Lambda's context: return the result instead",
  );
}

function createContext({ id, deadlineMs, variables }: ReceivedCall, done: Callback) {
  const { env } = process;
  return {
    awsRequestId: id,
    functionName: env.AWS_LAMBDA_FUNCTION_NAME,
    functionVersion: env.AWS_LAMBDA_FUNCTION_VERSION,
    invokedFunctionArn: [env.FSCHED_FUNCTION_ARN, !IS_LEGACY && variables.FSCHED_QUALIFIER]
      .filter(Boolean)
      .join(':'),
    memoryLimitInMB: env.AWS_LAMBDA_FUNCTION_MEMORY_SIZE,
    logGroupName: env.AWS_LAMBDA_LOG_GROUP_NAME,
    logStreamName: env.AWS_LAMBDA_LOG_STREAM_NAME,
    ...(variables.FSCHED_CALLER && { caller: variables.FSCHED_CALLER }),
    identity: undefined,
    clientContext: undefined,
    tenantId: undefined,
    callbackWaitsForEmptyEventLoop: false,
    getRemainingTimeInMillis: () => Math.max(0, deadlineMs - Date.now()),
    done,
    succeed: (value: unknown) => done(null, value),
    fail: (error: unknown) => done(error ?? (IS_LEGACY ? 'the handler called context.fail()' : 'handled')),
    status: refuseHttpContext,
    headers: refuseHttpContext,
  };
}

/** Whether `value` is a server, request, stream or timer. Arrow functions often return such a handle by accident. */
function isHandle(value: unknown): boolean {
  const { on, unref } = Object(value);
  return typeof on === 'function' || typeof unref === 'function';
}

/** How the handler uses its context, judging by its source. Computed once, because a process has one handler. */
let style: { readonly takesContext: boolean; readonly usesContext: boolean } | undefined;

/**
 * Whether a handler that returned no promise may still deliver its result. Up to Node.js 22, Lambda ignores a
 * synchronous return value; from Node.js 24, that value is the result. Handlers of both kinds must work.
 */
function mayRespondLater(handler: HandlerFunction, returned: unknown): boolean {
  if (handler.length >= 3) return true;
  style ??= {
    // Also inspect the source, because a wrapper that uses `...args` or `arguments` has a misleading `length`.
    takesContext: handler.length === 2 || /^[^)]*(\.\.\.|,)|\barguments\b/.test(String(handler)),
    usesContext: /\.succeed\b|\.(done|fail)\(|^[^)]*\b(succeed|done)\b/.test(String(handler)),
  };
  if (IS_LEGACY) return style.takesContext && returned === undefined;
  return isHandle(returned) || (style.takesContext && (returned === undefined || style.usesContext));
}

export const neverSettled = (subject: string): Error =>
  runtimeError(
    'Runtime.UnsettledPromise',
    `${subject} never settled and no work is pending: resolve or reject it on every path`,
  );

/** As JSON, a `Response` would be `{}`, and a URL would send that with the status 200. */
function deliver(value: unknown, completion: Completion): void {
  if (!isResponse(value)) completion.resolve(value);
  else resultOf(value).then(completion.resolve, completion.reject);
}

export function invoke({ handler, owner }: LoadedHandler, call: ReceivedCall, completion: Completion): void {
  const done: Callback = (error, value) =>
    error == null ? deliver(value, completion) : completion.reject(error);
  const context = createContext(call, done);
  let deferred: (() => void) | undefined;
  const callback: Callback = (error, value) => {
    if ((error == null || IS_LEGACY) && context.callbackWaitsForEmptyEventLoop)
      deferred ??= () => done(error, value);
    else done(error, value);
  };
  const returned = handler.call(owner, JSON.parse(call.event), context, callback);
  const isPromise = typeof (returned as PromiseLike<unknown> | null)?.then === 'function';
  completion.onIdle = () => {
    if (deferred) deferred();
    else if (isPromise) completion.reject(neverSettled("the handler's promise"));
    else deliver(isHandle(returned) && !IS_LEGACY ? null : returned, completion);
  };
  if (isPromise || !mayRespondLater(handler, returned))
    Promise.resolve(returned).then((value) => deferred ?? deliver(value, completion), completion.reject);
}

/**
 * Calls a streaming handler, and ignores its return value. As on Lambda, the call lasts until the handler has returned
 * and its stream has ended.
 */
export function invokeStreaming(
  { handler, owner }: LoadedHandler,
  call: ReceivedCall,
  completion: Completion,
  outlet: Outlet,
): void {
  const { stream, value } = createResponseStream(handler, outlet);
  const context = createContext(call, refuseCallback);
  const returned: unknown = Reflect.apply(handler, owner, [JSON.parse(call.event), stream, context]);
  const unended = (): Error =>
    runtimeError(
      'Runtime.InvalidStreamingOperation',
      'the response stream never ended and no work is pending: call its end()',
    );
  completion.onIdle = () =>
    completion.reject(
      stream.errored ?? (stream.writableEnded ? neverSettled("the handler's promise") : unended()),
    );
  Promise.resolve(returned)
    .then(() => value)
    .then(completion.resolve, completion.reject);
}

function refuseCallback(): never {
  throw new TypeError('a streaming handler responds through its stream, and not through its context');
}
