/** The health of a bucket, as observed by this node. */

import type { Clock, Logger } from '../../../base/lib/ports.ts';
import type { BucketOperation } from './statistics.ts';

const FAILURE_WARNING_MS = 300_000;
const DAMAGE_WARNING_MS = 24 * 3_600_000;

const REMEDIES: Readonly<Record<string, string>> = {
  CredentialsProviderError: 'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY for the node',
  InvalidAccessKeyId: "check the node's AWS_ACCESS_KEY_ID",
  SignatureDoesNotMatch: "check the node's AWS_SECRET_ACCESS_KEY",
  AccessDenied: "allow the node's credentials to read, write, list and delete below the prefix",
  NoSuchBucket: 'create the bucket',
  RequestTimeTooSkewed: "correct the node's clock",
};

export function describeFailure(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  if (error.name === 'AbortError') return 'no response in time';
  // A connection to a name with several addresses fails with an AggregateError, which has only a code.
  const text = error.message.split('\n', 1)[0] || ((error as NodeJS.ErrnoException).code ?? error.name);
  const remedy = REMEDIES[error.name];
  return `${text.slice(0, 300).replace(/\.$/, '')}${remedy === undefined ? '' : `; ${remedy}`}`;
}

export class BucketHealth {
  readonly #url: string;
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** Why the last check failed. Null if it passed, undefined before the first one. */
  #outage: string | null | undefined;
  #failure: { readonly operation: BucketOperation; readonly reason: string; readonly atMs: number } | null =
    null;
  #damage: { readonly key: string; readonly sha256: string; readonly atMs: number } | null = null;

  constructor(url: string, { clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.#url = url;
    this.#clock = clock;
    this.#logger = logger;
  }

  get outage(): string | null | undefined {
    return this.#outage;
  }

  get warning(): string | null {
    const nowMs = this.#clock.monotonicMs();
    const failure = this.#failure;
    const damage = this.#damage;
    if (this.#outage) return `the blob store ${this.#url} is unavailable: ${this.#outage}`;
    if (failure !== null && nowMs - failure.atMs < FAILURE_WARNING_MS)
      return `a ${failure.operation} in the blob store ${this.#url} failed: ${failure.reason}`;
    if (damage !== null && nowMs - damage.atMs < DAMAGE_WARNING_MS)
      return `the object ${damage.key} in the blob store ${this.#url} does not match its hash: upload the file again`;
    return null;
  }

  checked(outage: string | null): void {
    if (outage !== null && !this.#outage)
      this.#logger.warn({ store: this.#url, reason: outage }, 'blob store is unavailable');
    if (outage === null && this.#outage) {
      this.#logger.info({ store: this.#url }, 'blob store is available again');
      this.#failure = null;
    }
    this.#outage = outage;
  }

  succeeded(operation: BucketOperation): void {
    if (this.#failure?.operation === operation) this.#failure = null;
  }

  failed(operation: BucketOperation, reason: string): void {
    this.#logger.warn({ store: this.#url, operation, reason }, 'blob store operation failed');
    this.#failure = { operation, reason, atMs: this.#clock.monotonicMs() };
  }

  damaged(key: string, sha256: string): void {
    this.#logger.error({ store: this.#url, key }, 'object does not match its hash');
    this.#damage = { key, sha256, atMs: this.#clock.monotonicMs() };
  }

  repaired(sha256: string): void {
    if (this.#damage?.sha256 === sha256) this.#damage = null;
  }
}
