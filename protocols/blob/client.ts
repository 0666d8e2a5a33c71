import type { Stream } from '@libp2p/interface';
import { BlobReply, BlobRequest } from '../schema/messages.ts';
import { readMessage, sendMessage } from '../wire/codec.ts';
import { IdleLimit, type Timers } from '../wire/deadline.ts';
import { WireError } from '../wire/error.ts';
import { StreamReader } from '../wire/reader.ts';
import { finishWriting } from '../wire/writer.ts';
import {
  type BlobFailure,
  type BlobOutcome,
  type BlobTransferStore,
  IDLE_LIMIT_MS,
  MAX_FRAME_BYTES,
} from './index.ts';
import { receiveBytes, sendBytes } from './transfer.ts';

export interface BlobClientDependencies {
  readonly blobStore: BlobTransferStore;
  readonly timers: Timers;
}

/**
 * Sends a local blob to the peer. Succeeds once the blob is on the peer's disk.
 * @throws WireError
 */
export async function pushBlob(
  stream: Stream,
  sha256: string,
  dependencies: BlobClientDependencies,
): Promise<BlobOutcome> {
  const blob = await dependencies.blobStore.open(sha256);
  if (blob === null) {
    stream.abort(new Error('there is nothing to push'));
    return failed({ code: 'MISSING', message: `this node doesn't hold the blob ${sha256}` });
  }
  const { size, content } = blob;
  try {
    return await runExchange(stream, dependencies.timers, async (reader, idle) => {
      await sendMessage(stream, BlobRequest, { type: 'push', sha256, size }, MAX_FRAME_BYTES);
      const reply = await readMessage(reader, BlobReply, MAX_FRAME_BYTES);
      if (reply.type === 'stored') return { ok: true };
      if (reply.type === 'failure') return failed(reply);
      // Read while sending: a peer with a full disk reports the failure before it has received everything.
      const ending = readMessage(reader, BlobReply, MAX_FRAME_BYTES);
      const sending = sendBytes(stream, size, content, idle);
      sending.catch(() => {});
      ending.catch(() => {});
      await Promise.race([sending, ending]);
      const end = await ending;
      if (end.type === 'proceed') throw new WireError('MALFORMED', 'the peer sent "proceed" twice');
      return end.type === 'stored' ? { ok: true } : failed(end);
    });
  } finally {
    content.destroy();
  }
}

/**
 * Fetches a blob from the peer, and succeeds once it is in the local store. A blob larger than `maxBytes` is refused.
 * @throws WireError
 */
export function fetchBlob(
  stream: Stream,
  { sha256, maxBytes }: { readonly sha256: string; readonly maxBytes: number },
  dependencies: BlobClientDependencies,
): Promise<BlobOutcome> {
  return runExchange(stream, dependencies.timers, async (reader, idle) => {
    await sendMessage(stream, BlobRequest, { type: 'fetch', sha256 }, MAX_FRAME_BYTES);
    const reply = await readMessage(reader, BlobReply, MAX_FRAME_BYTES);
    if (reply.type === 'failure') return failed(reply);
    if (reply.type === 'stored') throw new WireError('MALFORMED', 'the peer sent a push response to a fetch');
    if (reply.size > maxBytes) {
      const message = `the peer offers ${reply.size} bytes for a blob of at most ${maxBytes}`;
      return failed({ code: 'MISMATCH', message });
    }
    return receiveBytes(reader, dependencies.blobStore, sha256, reply.size, idle);
  });
}

async function runExchange(
  stream: Stream,
  timers: Timers,
  exchange: (reader: StreamReader, idle: IdleLimit) => Promise<BlobOutcome>,
): Promise<BlobOutcome> {
  const idle = new IdleLimit(stream, IDLE_LIMIT_MS, timers);
  try {
    const outcome = await exchange(new StreamReader(stream), idle);
    if (outcome.ok) await finishWriting(stream);
    else stream.abort(new Error(outcome.error.message));
    return outcome;
  } catch (cause) {
    stream.abort(cause instanceof Error ? cause : new Error(String(cause)));
    throw cause;
  } finally {
    idle.stop();
  }
}

function failed({ code, message }: BlobFailure): BlobOutcome {
  return { ok: false, error: { code, message } };
}
