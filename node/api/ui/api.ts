/**
 * The API client for the node that served this page. URLs are relative to the page, so that a proxy can serve
 * everything under a path prefix.
 */

import { createFschedClient, type Refusal } from '../../../client/index.ts';
import { orNull } from '../../base/lib/or-null.ts';
import { explainProxyError } from '../../calls/http/proxy-errors.ts';
import { plainText } from './plain-text.ts';

/** `UNREACHABLE` means that there was no response. */
type Code = Refusal['code'] | 'UNREACHABLE';

/** An error response from the API, or a connection failure. */
export class ApiFailure extends Error {
  override readonly name = 'ApiFailure';
  readonly code: Code;
  readonly response: { readonly headers: Headers; readonly body: unknown } | undefined;

  constructor(code: Code, message: string, response?: ApiFailure['response']) {
    super(message);
    this.response = response;
    this.code = code;
  }
}

/**
 * The token is kept in session storage, so it survives a reload but is lost when the tab is closed. Other tabs and
 * sites cannot read it, and no foreign script runs here (see the policy in `rest/routes/dashboard.ts`).
 */
const KEY = 'fsched-token';
let token = orNull(() => sessionStorage.getItem(KEY));

/** Stores the token, or clears it if `value` is null. */
export function useToken(value: string | null): void {
  token = value;
  try {
    if (value === null) sessionStorage.removeItem(KEY);
    else sessionStorage.setItem(KEY, value);
  } catch {
    // Without storage, the token lasts until the page is reloaded.
  }
}

export const knownToken = (): string | null => token;

const SIGNED_OUT = 'fsched-signed-out';

/** Why the previous session of this tab has ended, if it did just before the page was loaded. */
export const signedOut = orNull(() => sessionStorage.getItem(SIGNED_OUT));
orNull(() => sessionStorage.removeItem(SIGNED_OUT));

/**
 * Ends the session by loading the page again, with empty storage and no route. So the next user finds nothing of this
 * one, wherever a script has put it, and no response can arrive late.
 */
export function signOut(why: 'asked' | 'expired'): void {
  // Other requests may fail before the page is gone.
  if (document.body.childElementCount === 0) return;
  token = null;
  document.body.replaceChildren();
  orNull(() => {
    sessionStorage.clear();
    sessionStorage.setItem(SIGNED_OUT, why);
  });
  orNull(() => history.replaceState(null, '', location.pathname));
  location.reload();
}

/** Calls on this client throw `ApiFailure` instead of returning an `error`. */
export const fsched = createFschedClient({ url: new URL('.', document.baseURI).href, fetch: send });

/**
 * Sends a request. If the cluster has no master, a read is repeated against the node's local state. The `Age` header
 * bounds the staleness of the response.
 */
async function send(request: Request): Promise<Response> {
  try {
    return await sendOnce(request);
  } catch (error) {
    if (request.method !== 'GET' || !(error instanceof ApiFailure) || error.code !== 'NO_MASTER') throw error;
    request.headers.set('cache-control', 'max-stale');
    return sendOnce(request);
  }
}

export const NOT_RESPONDING = 'This node is not responding';
let silentPolls = 0;

/** Counts a poll, and returns the number of polls since the node last responded to any request. */
export const countSilentPoll = (): number => ++silentPolls;

async function sendOnce(request: Request): Promise<Response> {
  if (token !== null) request.headers.set('authorization', `Bearer ${token}`);
  let response: Response;
  try {
    response = await fetch(request, { cache: 'no-store' });
  } catch (cause) {
    if (request.signal.aborted && request.signal.reason?.name !== 'TimeoutError') throw cause;
    throw new ApiFailure('UNREACHABLE', NOT_RESPONDING);
  }
  silentPolls = 0;
  noteDate(response.headers.get('date'));
  if (response.ok) return response;
  const errorBody: Partial<Refusal> | null = await response.json().catch(() => null);
  const ofProxy = errorBody === null ? explainProxyError(response.status, location.origin) : null;
  if (ofProxy !== null) throw new ApiFailure(response.status === 413 ? 'TOO_LARGE' : 'UNREACHABLE', ofProxy);
  throw new ApiFailure(
    errorBody?.code ?? 'INTERNAL',
    errorBody?.message ?? `The request failed with HTTP status ${response.status}`,
    { headers: response.headers, body: errorBody },
  );
}

export type Call<T> = Promise<{ readonly data?: T; readonly response: Response }>;

/** Returns the response body of a call. @throws ApiFailure */
export async function bodyOf<T>(call: Call<T>): Promise<T> {
  return (await call).data as T;
}

/** The Date header has one-second resolution, so a smaller clock skew is ignored. */
const NOTICEABLE_MS = 2_000;
let skewMs = 0;

function noteDate(date: string | null): void {
  const differsMs = Date.parse(date ?? '') + 500 - Date.now();
  if (!Number.isNaN(differsMs)) skewMs = Math.abs(differsMs) < NOTICEABLE_MS ? 0 : differsMs;
}

/** The current time by the cluster's clock, in milliseconds since the epoch. */
export const clusterNow = (): number => Date.now() + skewMs;

export const messageOf = (error: unknown): string =>
  plainText(error instanceof Error ? error.message : String(error));
