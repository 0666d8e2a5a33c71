/** The responses in progress in one process whose callers can lose their access: streams, downloads and waits. */
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import { type Authenticator, bearerTokenOf } from './auth.ts';
import type { Client } from './client.ts';
import { accessKeyIdOf } from './lambda/sigv4.ts';

export const RECHECK_MS = 1000;

/** Thousands of streams must not block the event loop. */
const CHECKED_AT_ONCE = 64;

export interface OpenResponse {
  readonly isAllowed: () => Promise<boolean>;
  /** Ends the response in a way that its client must notice. */
  readonly abort: () => void;
}

const ENDED: OpenResponse = { isAllowed: async () => true, abort: () => undefined };

interface Dependencies {
  readonly clock: Pick<Clock, 'every' | 'soon'>;
  /** Awaited before the responses are checked. */
  readonly beforeCheck?: () => Promise<void> | undefined;
  readonly logger: Pick<Logger, 'error'>;
}

export class OpenResponses {
  readonly #deps: Dependencies;
  readonly #open = new Set<OpenResponse>();
  #stopChecks: Cancel | null = null;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** The response is also checked periodically, because an expiry is no change of the cluster state. */
  watch({ isAllowed, abort }: OpenResponse): Cancel {
    const response = { isAllowed, abort };
    this.#open.add(response);
    this.#stopChecks ??= this.#deps.clock.every(
      RECHECK_MS,
      () => void (this.#open.size === 0 ? this.stop() : this.check()),
    );
    // The set's outgrown tables must not keep the request alive, as in `Deadlines`.
    return () => void this.#open.delete(Object.assign(response, ENDED));
  }

  stop(): void {
    this.#stopChecks?.();
    this.#stopChecks = null;
  }

  /** Resolves when every response that is no longer allowed has been aborted. Never rejects. */
  async check(): Promise<void> {
    const open = [...this.#open];
    for (let at = 0; at < open.length; at += CHECKED_AT_ONCE) {
      if (at > 0) await new Promise<void>((resolve) => this.#deps.clock.soon(resolve));
      await this.#deps.beforeCheck?.();
      await Promise.all(open.slice(at, at + CHECKED_AT_ONCE).map((response) => this.#checkOne(response)));
    }
  }

  async #checkOne(response: OpenResponse): Promise<void> {
    try {
      if (!(await response.isAllowed()) && this.#open.delete(response)) response.abort();
    } catch (error) {
      this.#deps.logger.error({ err: error }, 'a token could not be checked');
    }
  }
}

/** Whether the token, access key or member that a request was admitted with is still valid. */
export async function isStillAuthenticated(
  authorization: string | undefined,
  client: Pick<Client, 'member' | 'socket' | 'claim'>,
  authenticator: Authenticator,
): Promise<boolean> {
  // A function's connections end with its process.
  if (client.claim !== undefined) return true;
  if (authorization === undefined) return (await authenticator.vouchFor(client)) !== null;
  const accessKeyId = accessKeyIdOf(authorization);
  const mayWait = async (): Promise<void> => {};
  const known = await (accessKeyId === undefined
    ? authenticator.bearer(bearerTokenOf(authorization) ?? '', mayWait)
    : authenticator.accessKey(accessKeyId, mayWait));
  return known.ok;
}
