/** Prepares a program's output for the run record: small output inline, large output as a replicated blob. */

import { Readable } from 'node:stream';
import type { WritableBlobStore } from '../../../protocols/blob/index.ts';
import type { CapturedOutput } from '../../../protocols/schema/attempt.ts';
import { INLINE_OUTPUT_BYTES } from '../../../protocols/schema/fields.ts';
import type { Answer } from '../../../protocols/schema/outcome.ts';
import type { Output } from '../../../protocols/schema/run.ts';

const strict = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

function inline(bytes: Uint8Array, truncated: boolean): Output {
  const size = bytes.byteLength;
  try {
    return { kind: 'inline', encoding: 'utf8', data: strict.decode(bytes), size, truncated };
  } catch {
    return {
      kind: 'inline',
      encoding: 'base64',
      data: Buffer.from(bytes).toString('base64'),
      size,
      truncated,
    };
  }
}

/** Prepares captured output for the run record. Output that is too large to inline is first stored at a quorum. */
export async function storeOutput(
  captured: CapturedOutput,
  blobStore: WritableBlobStore,
  replicate: (sha256: string, size: number) => Promise<Answer<void>>,
  inlineBytes = INLINE_OUTPUT_BYTES,
): Promise<Answer<Output>> {
  const { bytes, truncated } = captured;
  if (bytes.byteLength <= inlineBytes) return { ok: true, value: inline(bytes, truncated) };
  const stored = await blobStore.ingest(Readable.from([bytes]), bytes.byteLength, { mayUseReserve: true });
  if (!stored.ok) return { ok: false, error: { code: 'UNAVAILABLE', message: stored.error.message } };
  const replicated = await replicate(stored.value.sha256, bytes.byteLength);
  if (!replicated.ok) return replicated;
  return {
    ok: true,
    value: { kind: 'blob', sha256: stored.value.sha256, size: bytes.byteLength, truncated },
  };
}
