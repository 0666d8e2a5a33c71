/** Encodes messages as CBOR (RFC 8949). Both the sender and the receiver validate them against their schema. */
import type { Stream } from '@libp2p/interface';
import { decode as decodeCbor, encode as encodeCbor, Tokenizer } from 'cborg';
import type { TSchema } from 'typebox';
import { check, fit } from '../schema/check.ts';
import type { Value } from '../schema/fields.ts';
import { WireError } from './error.ts';
import type { StreamReader } from './reader.ts';
import { writeFrame } from './writer.ts';

/** Accepts only finite numbers, definite lengths and unique map keys. Anything else is a bug or an attack. */
const STRICT = {
  strict: true,
  allowIndefinite: false,
  allowUndefined: false,
  allowBigInt: false,
  allowInfinity: false,
  allowNaN: false,
  rejectDuplicateMapKeys: true,
} as const;

/**
 * The most values in one message. Without this limit, a few megabytes of empty maps under an unknown key would block
 * the event loop for seconds.
 */
const MAX_VALUES = 250_000;

class CountingTokenizer extends Tokenizer {
  #left = MAX_VALUES;

  override next(): ReturnType<Tokenizer['next']> {
    if (this.#left-- === 0) throw new RangeError(`more than ${MAX_VALUES} values`);
    return super.next();
  }
}

/**
 * Encodes a message as CBOR. Sentences that are too long are shortened.
 * @throws WireError MALFORMED if the value fails its schema, so that a bug shows up at the sender and not at the
 *   receiver
 */
export function encode<S extends TSchema>(schema: S, value: Value<S>): Uint8Array {
  const fitted = fit(schema, value);
  if (!fitted.ok) throw new WireError('MALFORMED', fitted.error);
  return encodeCbor(fitted.value, { ignoreUndefinedProperties: true });
}

/**
 * Decodes and validates a message, and drops unknown keys.
 * @throws WireError MALFORMED, which describes the problem
 */
export function decode<S extends TSchema>(schema: S, bytes: Uint8Array): Value<S> {
  const checked = check(schema, decodeAny(bytes));
  if (!checked.ok) throw new WireError('MALFORMED', checked.error);
  return checked.value;
}

/** Decodes without a schema, for display only. @throws WireError MALFORMED for invalid CBOR or too many values */
export function decodeAny(bytes: Uint8Array): unknown {
  try {
    return decodeCbor(bytes, { ...STRICT, tokenizer: new CountingTokenizer(bytes, STRICT) });
  } catch (cause) {
    throw new WireError('MALFORMED', 'the message is not CBOR', { cause });
  }
}

/** Sends one message in a frame of at most `maxBytes`. @throws WireError */
export async function sendMessage<S extends TSchema>(
  stream: Stream,
  schema: S,
  value: Value<S>,
  maxBytes: number,
): Promise<void> {
  const bytes = encode(schema, value);
  if (bytes.length > maxBytes) {
    throw new WireError('TOO_LARGE', `a message of ${bytes.length} bytes is over the limit of ${maxBytes}`);
  }
  await writeFrame(stream, bytes);
}

/**
 * Reads the next message from a frame of at most `maxBytes`.
 * @throws WireError, also if the stream ends first
 */
export async function readMessage<S extends TSchema>(
  reader: StreamReader,
  schema: S,
  maxBytes: number,
): Promise<Value<S>> {
  return decode(schema, await reader.expectFrame(maxBytes));
}
