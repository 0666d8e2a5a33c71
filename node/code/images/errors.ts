import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { printable } from '../../../protocols/schema/text.ts';
import { ArchiveError } from '../bundle/member.ts';
import type { BundleFailure } from '../bundle/types.ts';

/**
 * INVALID: no node can use the image. CORRUPT: bytes do not match their digest. UNREACHABLE: a retry may succeed.
 * DENIED: the registry needs other credentials. REFUSED: any other response that a retry would not change.
 */
export type ImageErrorCode = 'INVALID' | 'CORRUPT' | 'UNREACHABLE' | 'DENIED' | 'REFUSED';

/** Extends ArchiveError, so that the message is passed on unchanged from an unpacking thread. */
export class ImageError extends ArchiveError {
  override readonly name = 'ImageError';
  readonly code: ImageErrorCode;
  /** The registry's `Retry-After`, or 0. */
  readonly retryAfterMs: number;

  /** The message may quote a registry or an image, so it is sanitized and truncated. */
  constructor(
    code: ImageErrorCode,
    message: string,
    options?: ErrorOptions & { readonly retryAfterMs?: number },
  ) {
    super(printable(message).slice(0, 1024), options);
    this.code = code;
    this.retryAfterMs = options?.retryAfterMs ?? 0;
  }
}

export function checkDigest(what: string, expected: string, actual: string): void {
  if (actual !== expected)
    throw new ImageError(
      'CORRUPT',
      `${what} has the wrong digest (expected sha256:${expected}, found sha256:${actual}); push or save the image again`,
    );
}

/**
 * Returns the value of a cache entry. If the entry failed, throws its failure so that the dependent entry fails too.
 */
export function unwrap<T>(outcome: Outcome<T, BundleFailure>): T {
  if (outcome.ok) return outcome.value;
  throw Object.assign(new Error(outcome.error.message), { failure: outcome.error });
}

/** Turns what `work` throws into the failure of a cache entry. */
export async function attempt<T>(work: () => Promise<T>): Promise<Outcome<T, BundleFailure>> {
  try {
    return succeed(await work());
  } catch (thrown) {
    const error = thrown as Error & { readonly failure?: BundleFailure };
    const { failure, message } = error;
    if (error instanceof ImageError)
      return fail({ code: error.code === 'INVALID' ? 'INVALID' : 'MISSING', message });
    return fail(failure ?? { code: error instanceof ArchiveError ? 'INVALID' : 'NO_SPACE', message });
  }
}
