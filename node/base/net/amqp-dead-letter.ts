/**
 * Derives the encoded properties of a dead letter from those of the failed message, without decoding any value. Pure.
 */

export const FAILURES_HEADER = 'fsched-failures';
export const DELIVERY_COUNT_HEADER = 'x-delivery-count';
const ERROR_HEADER = 'fsched-error';
const ORIGINAL = 'fsched-original-';
const PERSISTENT = 2;

/**
 * The properties of the AMQP class `basic`, in the order of their flags. Each has a fixed size in bytes, or is a
 * `short` or `long` value that starts with its length.
 */
const LAYOUT = [
  ['content-type', 'short'],
  ['content-encoding', 'short'],
  ['headers', 'long'],
  ['delivery-mode', 1],
  ['priority', 1],
  ['correlation-id', 'short'],
  ['reply-to', 'short'],
  ['expiration', 'short'],
  ['message-id', 'short'],
  ['timestamp', 8],
  ['type', 'short'],
  ['user-id', 'short'],
  ['app-id', 'short'],
  ['cluster-id', 'short'],
] as const;

/**
 * The size of a header value, by type tag. All other values (strings, arrays and tables) start with a four-byte
 * length.
 */
const VALUE_BYTES: Readonly<Record<string, number>> = {
  V: 0,
  t: 1,
  b: 1,
  B: 1,
  s: 2,
  u: 2,
  I: 4,
  i: 4,
  f: 4,
  D: 5,
  l: 8,
  L: 8,
  d: 8,
  T: 8,
};

/** Message properties by name. Each value is still encoded, including its length prefix. */
type Properties = Map<(typeof LAYOUT)[number][0], Buffer>;

interface Header {
  /** The header's name, with one character per byte. */
  readonly name: string;
  /** The encoded value, including its type tag. */
  readonly value: Buffer;
}

export interface Failure {
  readonly reason: string;
  /** How often the message has failed, including this failure. */
  readonly count: number;
}

/**
 * Returns the encoded properties of the dead letter, with the failure's reason and count as headers.
 * @param maxBytes the size limit of the result; the reason and the failure count are omitted if they do not fit
 */
export function deadLetterProperties(original: Buffer, { reason, count }: Failure, maxBytes: number): Buffer {
  const properties = splitProperties(original);
  // Move the CC and BCC headers, the expiration and the user id to headers with other names. Otherwise the broker
  // would also route the dead letter to the CC queues, let it expire, or refuse it for carrying another user's id.
  const headers = splitTable(properties.get('headers'))
    .filter(({ name }) => ![ERROR_HEADER, FAILURES_HEADER, DELIVERY_COUNT_HEADER].includes(name))
    .map(({ name, value }) => ({ name: /^B?CC$/.test(name) ? ORIGINAL + name.toLowerCase() : name, value }));
  for (const name of ['expiration', 'user-id'] as const) {
    const value = properties.get(name);
    if (value !== undefined) headers.push({ name: ORIGINAL + name, value: text(value.subarray(1)) });
    properties.delete(name);
  }
  properties.set('delivery-mode', Buffer.of(PERSISTENT));
  const encode = (...more: readonly Header[]): Buffer =>
    joinProperties(properties.set('headers', joinTable([...headers, ...more])));
  const failures = { name: FAILURES_HEADER, value: tagged('I', uint32(Math.min(count, 2 ** 31 - 1))) };
  const error = (message: string): Header => ({ name: ERROR_HEADER, value: text(Buffer.from(message)) });
  for (const added of [[failures, error(reason)], [failures], []]) {
    const encoded = encode(...added);
    if (encoded.length <= maxBytes) return encoded;
  }
  // The broker delivers headers of any size, but a publisher's headers must fit into one frame.
  const note = error(
    `${reason}; the largest headers were omitted, because they exceed the broker's frame size`,
  );
  let excess = encode(failures, note).length - maxBytes;
  headers.sort((left, right) => left.value.length - right.value.length);
  for (let last = headers.at(-1); last !== undefined && excess > 0; last = headers.at(-1)) {
    excess -= 1 + last.name.length + last.value.length;
    headers.pop();
  }
  return encode(failures, note);
}

function splitProperties(bytes: Buffer): Properties {
  const properties: Properties = new Map();
  let at = 2;
  for (const [index, [name, size]] of LAYOUT.entries()) {
    if ((bytes.readUInt16BE() & (0x8000 >> index)) === 0) continue;
    const length =
      size === 'short' ? 1 + bytes.readUInt8(at) : size === 'long' ? 4 + bytes.readUInt32BE(at) : size;
    properties.set(name, bytes.subarray(at, at + length));
    at += length;
  }
  return properties;
}

function joinProperties(properties: Properties): Buffer {
  const flags = LAYOUT.reduce((sum, [name], index) => sum | (properties.has(name) ? 0x8000 >> index : 0), 0);
  return Buffer.concat([
    uint32(flags).subarray(2),
    ...LAYOUT.flatMap(([name]) => properties.get(name) ?? []),
  ]);
}

function splitTable(table: Buffer = uint32(0)): Header[] {
  const headers: Header[] = [];
  for (let at = 4; at < table.length;) {
    const tagAt = at + 1 + table.readUInt8(at);
    const size = VALUE_BYTES[table.toString('latin1', tagAt, tagAt + 1)] ?? 4 + table.readUInt32BE(tagAt + 1);
    const end = tagAt + 1 + size;
    headers.push({ name: table.toString('latin1', at + 1, tagAt), value: table.subarray(tagAt, end) });
    at = end;
  }
  return headers;
}

function joinTable(headers: readonly Header[]): Buffer {
  const entries = Buffer.concat(
    headers.flatMap(({ name, value }) => [Buffer.of(name.length), Buffer.from(name, 'latin1'), value]),
  );
  return Buffer.concat([uint32(entries.length), entries]);
}

const tagged = (tag: string, ...parts: readonly Buffer[]): Buffer =>
  Buffer.concat([Buffer.from(tag), ...parts]);
const text = (bytes: Buffer): Buffer => tagged('S', uint32(bytes.length), bytes);

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}
