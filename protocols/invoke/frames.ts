/**
 * Writes the frames of calls. A payload of megabytes is never copied in one step, because the event loop also
 * serves other tenants. The bytes on the wire are those of any other frame.
 */
import { randomBytes } from 'node:crypto';
import type { Stream } from '@libp2p/interface';
import type { TSchema } from 'typebox';
import { explain, isValid } from '../schema/check.ts';
import type { Value } from '../schema/fields.ts';
import type { Call, CallResult } from '../schema/invocation.ts';
import { encode } from '../wire/codec.ts';
import { WireError } from '../wire/error.ts';
import { lengthPrefix, write } from '../wire/writer.ts';

/** The most bytes in one write. From this size on, CBOR gives a byte string a length of four bytes. */
export const BATCH_BYTES = 64 * 1024;
const LONG_BYTE_STRING = 0x5a;
/** Stands for a payload while the rest of its message is encoded. No tenant ever sees it. */
const MARKER = randomBytes(16);

/** Runs a task at the end of this turn of the event loop. */
export type Soon = (task: () => void) => void;

interface Message {
  readonly id: number;
  readonly call?: Call;
  readonly result?: CallResult;
}

/** Returns the message's encoding in parts, one of which may be its payload itself. */
function encodeParts(schema: TSchema, message: Message): Uint8Array[] {
  const { call, result } = message;
  const payload = call?.event ?? (result?.type === 'value' ? result.value : undefined);
  if (payload === undefined || payload.length < BATCH_BYTES) return [encode(schema, message)];
  if (!isValid(schema, message)) throw new WireError('MALFORMED', explain(schema, message));
  const marked = call ? { call: { ...call, event: MARKER } } : { result: { ...result, value: MARKER } };
  const bytes = Buffer.from(encode(schema, { ...message, ...marked }));
  const at = bytes.indexOf(MARKER);
  const length = Buffer.of(LONG_BYTE_STRING, 0, 0, 0, 0);
  length.writeUInt32BE(payload.length, 1);
  // The marker's own type and length take one byte.
  return [bytes.subarray(0, at - 1), length, payload, bytes.subarray(at + MARKER.length)];
}

/**
 * Returns a send function that combines the frames of one event loop turn into one write, because each write has its
 * own encryption overhead. The function throws WireError MALFORMED if a message fails its schema.
 */
export function batchWriter<S extends TSchema>(
  stream: Stream,
  schema: S,
  soon: Soon,
): (message: Value<S> & Message) => void {
  let unsent: Uint8Array[] = [];
  let isFlushing = false;
  const flush = async (): Promise<void> => {
    while (unsent.length > 0) {
      const parts = unsent;
      unsent = [];
      for (const batch of batchesOf(parts)) await write(stream, batch);
    }
    isFlushing = false;
  };
  return (message) => {
    const parts = encodeParts(schema, message);
    unsent.push(lengthPrefix(parts), ...parts);
    if (isFlushing) return;
    isFlushing = true;
    soon(() => void flush().catch((error: Error) => stream.abort(error)));
  };
}

function* batchesOf(parts: readonly Uint8Array[]): Generator<Uint8Array> {
  const batch: Uint8Array[] = [];
  let room = BATCH_BYTES;
  for (const part of parts)
    for (let at = 0; at < part.length;) {
      const piece = part.length <= room && at === 0 ? part : part.subarray(at, at + room);
      batch.push(piece);
      at += piece.length;
      room -= piece.length;
      if (room > 0) continue;
      yield batch.length === 1 ? (batch.pop() as Uint8Array) : Buffer.concat(batch.splice(0));
      room = BATCH_BYTES;
    }
  if (batch.length > 0) yield Buffer.concat(batch);
}
