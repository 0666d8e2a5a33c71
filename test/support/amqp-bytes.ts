/** AMQP properties as bytes, for values that amqplib cannot write. */

export const short = (text: string): Buffer => Buffer.of(text.length, ...Buffer.from(text, 'latin1'));

export function long(...parts: readonly Buffer[]): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(4), ...parts]);
  bytes.writeUInt32BE(bytes.length - 4);
  return bytes;
}

export const header = (name: string, tag: string, value: Buffer): Buffer =>
  Buffer.concat([short(name), Buffer.from(tag), value]);
export const textHeader = (name: string, text: string): Buffer =>
  header(name, 'S', long(Buffer.from(text, 'latin1')));

const hex = (text: string): Buffer => Buffer.from(text, 'hex');

/** One header of each AMQP type. Most would change if they were decoded to JavaScript values and encoded again. */
export const AWKWARD_HEADERS: readonly Buffer[] = [
  header('above-2^53', 'l', hex('0020000000000001')),
  header('array', 'A', long(Buffer.from('l'), hex('7fffffffffffffff'))),
  textHeader('binary', '\xff\x00\xfe'),
  header('bool', 't', hex('01')),
  header('byte', 'b', hex('ff')),
  header('bytes', 'x', long(hex('00ff'))),
  header('decimal', 'D', hex('0200000064')),
  header('double-one', 'd', hex('3ff0000000000000')),
  header('float', 'f', hex('3fc00000')),
  header('int-one', 'I', hex('00000001')),
  textHeader('large', 'x'.repeat(100_000)),
  header('null', 'V', hex('')),
  header('short', 's', hex('0001')),
  header('table', 'F', long(header('id', 'l', hex('8000000000000001')))),
  header('time', 'T', hex('17979cfe362a0001')),
  header('unsigned-byte', 'B', hex('ff')),
  header('unsigned-int', 'i', hex('ffffffff')),
  header('unsigned-short', 'u', hex('ffff')),
];

/**
 * Encodes message properties: a content type, `headers`, persistence, a priority, a message id, a timestamp in
 * nanoseconds and an app id.
 */
export const propertiesWith = (headers: readonly Buffer[]): Buffer =>
  Buffer.concat([
    hex('b8c8'),
    short('application/json'),
    long(...headers),
    hex('0203'),
    short('m1'),
    hex('17979cfe362a0001'),
    short('shop'),
  ]);
