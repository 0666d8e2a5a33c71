/** Array operations that take several requests. An API error response is thrown as the `cause` of an Error. */
import type { ArrayResult, ArrayResultPage, ArrayStatus, Refusal } from './api.ts';
import type { FschedClient } from './client.ts';

/** The duration of one long poll, which is below the timeouts of common proxies. */
const POLL_SECONDS = 25;
const RETRY_MS = 1000;
const MAX_TRIES = 30;

interface Options {
  readonly signal?: AbortSignal | undefined;
}

/** Repeats a read during an election, or while it is rate-limited. */
async function read<T>(
  request: () => Promise<{ data?: T; error?: Refusal; response: Response }>,
): Promise<T> {
  for (let tries = 1; ; tries++) {
    const { data, error, response } = await request();
    if (data !== undefined) return data;
    if (tries === MAX_TRIES || ![429, 502, 503, 504].includes(response.status))
      throw new Error(error?.message ?? `HTTP ${response.status}`, { cause: error });
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

/** Resolves when every item has ended, successfully or not: check `state`. */
export async function waitForArray(
  client: FschedClient,
  id: string,
  { signal }: Options = {},
): Promise<ArrayStatus> {
  const params = { path: { array_id: id }, query: { wait: POLL_SECONDS } };
  for (;;) {
    const array = await read<ArrayStatus>(() =>
      client.GET('/arrays/{array_id}', { params, signal: signal ?? null }),
    );
    if (array.finished_at !== null) return array;
  }
}

/** Yields the items in order, in their current state. It holds one page in memory. */
export async function* arrayResults(
  client: FschedClient,
  id: string,
  { signal, state }: Options & { readonly state?: ArrayResult['state'] } = {},
): AsyncGenerator<ArrayResult> {
  for (let offset: number | null = 0; offset !== null;) {
    const params = { path: { array_id: id }, query: { offset, limit: 1000, state } };
    const page: ArrayResultPage = await read<ArrayResultPage>(() =>
      client.GET('/arrays/{array_id}/results', { params, signal: signal ?? null }),
    );
    yield* page.results;
    offset = page.next;
  }
}
