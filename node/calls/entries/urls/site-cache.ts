/**
 * A gateway's copy of the small responses of static sites. The files of a version never change, so its server gives
 * equal requests equal responses. Only admitted requests reach the cache.
 */
import type { ResponseHead } from '../../../../protocols/schema/call-stream.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import { TenantLru } from '../../../base/lib/tenant-shares.ts';
import type { HttpHead } from '../../http/exchange.ts';
import { hasBody } from '../../http/http-headers.ts';
import type { HttpResponse } from './response.ts';

export const SITE_CACHE = {
  bytes: 32 * 1024 ** 2,
  bodyBytes: 256 * 1024,
  /** A quota that stops a tenant's calls also stops its sites after this time. */
  maxAgeMs: 10_000,
};
const MAX_KEY_LENGTH = 2048;
/** About what an entry, and each of its headers, costs besides its text. */
const OVERHEAD_BYTES = 128;
const STORED_STATUSES = [200, 301, 304, 404];
/** Any other value can hide a header of the key from the server. */
const PLAIN_CONNECTION = /^(?:keep-alive|close)$/i;

/** Returns all that the site's server reads of a request, or null if the cache does not apply. */
export function siteKeyOf(task: Task, head: HttpHead, target: string = head.url): string | null {
  if (task.deployment?.handler?.site === undefined || head.method !== 'GET' || hasBody(head)) return null;
  const { headers } = head;
  if ((headers.range ?? headers['if-match']) !== undefined) return null;
  if (headers.connection !== undefined && !PLAIN_CONNECTION.test(headers.connection)) return null;
  const { accept = '', 'accept-encoding': encodings = '', 'if-none-match': known = '' } = headers;
  const key = `${task.id}\n${target}\n${accept}\n${encodings}\n${known}`;
  return key.length <= MAX_KEY_LENGTH ? key : null;
}

/** Receives a response's body. `end` is called only if the body has its declared length. */
export interface BodyCopy {
  write(chunk: Uint8Array): void;
  end(): void;
}

interface Dependencies {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly onHit: (task: Task) => void;
}

export class SiteCache {
  readonly #deps: Dependencies;
  readonly #entries = new TenantLru<string, { response: HttpResponse; untilMs: number }>(SITE_CACHE.bytes);

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  get(task: Task, key: string): HttpResponse | null {
    const entry = this.#entries.get(key);
    if (entry === undefined || this.#deps.clock.monotonicMs() >= entry.untilMs) return null;
    this.#deps.onHit(task);
    return entry.response;
  }

  /**
   * Begins to store a response, or returns null if it is not of a kind to store.
   * @param length of the body, or null if it is not declared
   */
  copy(task: Task, key: string, { status, headers }: ResponseHead, length: number | null): BodyCopy | null {
    if (!STORED_STATUSES.includes(status) || length === null || length > SITE_CACHE.bodyBytes) return null;
    // A slice of a shared buffer would retain more than is counted.
    const body = Buffer.alloc(length);
    const response: HttpResponse = {
      status,
      headers: [...headers.filter(([name]) => name !== 'date'), ['cache-status', 'fsched; hit']],
      body,
    };
    const bytes = [[key], ...headers].reduce(
      (sum, each) => sum + OVERHEAD_BYTES + each.join().length,
      length,
    );
    let at = 0;
    return {
      write(chunk) {
        body.set(chunk, at);
        at += chunk.length;
      },
      end: () => {
        const untilMs = this.#deps.clock.monotonicMs() + SITE_CACHE.maxAgeMs;
        this.#entries.set(tenantOf(task), key, { response, untilMs }, bytes);
      },
    };
  }
}
