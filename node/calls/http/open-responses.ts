/** The responses in progress in one process whose callers can lose their access: streams, downloads and waits. */
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import { type Authenticator, bearerTokenOf } from './auth.ts';
import type { Client } from './client.ts';
import { accessKeyIdOf } from './lambda/sigv4.ts';

export const RECHECK_MS = 1000;

export interface OpenResponse {
  isAllowed(): Promise<boolean>;
  /** Ends the response in a way that its client must notice. */
  abort(): void;
}

interface Dependencies {
  readonly clock: Pick<Clock, 'every'>;
  readonly logger: Pick<Logger, 'error'>;
}

export class OpenResponses {
  readonly #deps: Dependencies;
  readonly #open = new Set<OpenResponse>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Checks periodically, because an expiry is no change of the cluster state. */
  start(): Cancel {
    return this.#deps.clock.every(RECHECK_MS, () => void this.check());
  }

  watch(response: OpenResponse): Cancel {
    this.#open.add(response);
    return () => void this.#open.delete(response);
  }

  /** Resolves when every response that is no longer allowed has been aborted. Never rejects. */
  async check(): Promise<void> {
    await Promise.all([...this.#open].map((response) => this.#checkOne(response)));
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
  client: Pick<Client, 'member' | 'socket'>,
  authenticator: Authenticator,
): Promise<boolean> {
  if (authorization === undefined) return (await authenticator.vouchFor(client)) !== null;
  const accessKeyId = accessKeyIdOf(authorization);
  const mayWait = async (): Promise<void> => {};
  const known = await (accessKeyId === undefined
    ? authenticator.bearer(bearerTokenOf(authorization) ?? '', mayWait)
    : authenticator.accessKey(accessKeyId, mayWait));
  return known.ok;
}
