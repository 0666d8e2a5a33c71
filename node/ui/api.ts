/**
 * Asks the node that served this page. Addresses are relative to the page, so that a proxy may serve all of it under a
 * path of its own.
 */

import { createFschedClient, type Refusal } from '../../client/index.ts';
import { explainProxyError } from '../rest/proxy-errors.ts';

/** `UNREACHABLE`: nobody answered. */
type Code = Refusal['code'] | 'UNREACHABLE';

/** A refusal in the API's own words, or in ours where nobody answered. */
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
 * The token lies in the session storage of the browser: it outlives a reload, and neither the tab nor the browser. Other
 * tabs and other sites can't read it, and no script but ours runs here (see the policy in `rest/routes/dashboard.ts`).
 */
const KEY = 'fsched-token';
let token = readToken();

function readToken(): string | null {
  try {
    return sessionStorage.getItem(KEY);
  } catch {
    return null;
  }
}

/** Null forgets it. */
export function useToken(value: string | null): void {
  token = value;
  try {
    if (value === null) sessionStorage.removeItem(KEY);
    else sessionStorage.setItem(KEY, value);
  } catch {
    // A browser that stores nothing: it is known until the page is loaded again.
  }
}

export const knownToken = (): string | null => token;

/** A call never has an `error`: it throws `ApiFailure`. `told` gives its answer alone. */
export const fsched = createFschedClient({ url: new URL('.', document.baseURI).href, fetch: send });

/** While there is no master, what is read is what this node knows by itself; the header `Age` tells how old it may be. */
async function send(request: Request): Promise<Response> {
  try {
    return await sendOnce(request);
  } catch (error) {
    if (request.method !== 'GET' || !(error instanceof ApiFailure) || error.code !== 'NO_MASTER') throw error;
    request.headers.set('cache-control', 'max-stale');
    return sendOnce(request);
  }
}

async function sendOnce(request: Request): Promise<Response> {
  if (token !== null) request.headers.set('authorization', `Bearer ${token}`);
  let response: Response;
  try {
    response = await fetch(request, { cache: 'no-store' });
  } catch (cause) {
    if (request.signal.aborted) throw cause;
    throw new ApiFailure('UNREACHABLE', 'This node is not responding');
  }
  noteDate(response.headers.get('date'));
  if (response.ok) return response;
  const said: Partial<Refusal> | null = await response.json().catch(() => null);
  const ofProxy = said === null ? explainProxyError(response.status, location.origin) : null;
  if (ofProxy !== null) throw new ApiFailure(response.status === 413 ? 'TOO_LARGE' : 'UNREACHABLE', ofProxy);
  throw new ApiFailure(
    said?.code ?? 'INTERNAL',
    said?.message ?? `The request failed with HTTP status ${response.status}`,
    { headers: response.headers, body: said },
  );
}

export type Call<T> = Promise<{ readonly data?: T; readonly response: Response }>;

/** @throws ApiFailure */
export async function told<T>(call: Call<T>): Promise<T> {
  return (await call).data as T;
}

/** Headers tell whole seconds: a clock that differs by less than this is taken to be right. */
const NOTICEABLE_MS = 2_000;
let skewMs = 0;

function noteDate(date: string | null): void {
  const differsMs = Date.parse(date ?? '') + 500 - Date.now();
  if (!Number.isNaN(differsMs)) skewMs = Math.abs(differsMs) < NOTICEABLE_MS ? 0 : differsMs;
}

/** By the clock of the cluster, whatever that of this machine says. In milliseconds since the epoch. */
export const clusterNow = (): number => Date.now() + skewMs;

export const wordsOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
