/** Generates what requests and responses have in common: bodies, headers, framing and the splits into writes. Pure. */
import type { Prng } from '../../../model/simulation/prng.ts';

/** A recipient must refuse an `invalid` message. It may refuse a `dubious` one, or pass it on with the same body. */
export type Validity = 'valid' | 'dubious' | 'invalid';

/** The headers that frame a body, and the bytes that follow the head. */
export interface Framed {
  readonly validity: Validity;
  readonly headers: readonly string[];
  readonly payload: string;
}

/** llhttp reads `Proxy-Connection` as `Connection`, so its value is no option. */
const HOP_BY_HOP = ['Keep-Alive: timeout=5', 'Proxy-Connection: other', 'TE: trailers', 'Trailer: X-Sum'];
const NAMED = ['Content-Length', 'Content-Length', 'Transfer-Encoding', 'Host', 'Expect', 'TE', 'X-Tag'];
/** These resemble headers that decide the framing, but are ordinary. */
const LOOK_ALIKES = ['Content_Length: 1', 'Transfer_Encoding: chunked', 'X-Note: Content-Length: 1'];
const EXTENSIONS = ['', '', '', ';a', ';a=b', ';a="0;b"'];
const TRAILERS = ['', '', 'X-Sum: 1\r\n', 'X-Sum: 1\r\nX-Tag: trailer\r\n'];
/** Beside small sizes, those around the buffers of the product. */
const SIZES = [1, 2, 15, 16, 255, 1000, 4096, 16_384, 65_536, 150_000];

export const some = <T>(random: Prng, most: number, create: () => T): T[] =>
  Array.from({ length: random.between(0, most) }, create);

export const spell = (random: Prng, text: string): string =>
  random.pick([text, text, text.toLowerCase(), text.toUpperCase()]);

export const headOf = (random: Prng, firstLine: string, headers: readonly string[]): string => {
  const shuffled = headers.map((line) => ({ line, rank: random.next() })).sort((a, b) => a.rank - b.rank);
  return [firstLine, ...shuffled.map(({ line }) => line), '', ''].join('\r\n');
};

/** @param decoy a message that does harm if a recipient takes it for the next one */
export function bodyOf(random: Prng, id: string, decoy: string): string {
  if (random.chance(0.1)) return '';
  if (random.chance(0.5)) return random.pick(['', '', '\r\n', '0\r\n\r\n', '1\r\nx\r\n0\r\n\r\n']) + decoy;
  const noise = String.fromCharCode(...Array.from({ length: 61 }, () => random.between(0, 255)));
  return ''.padEnd(Math.max(1, random.pick(SIZES) + random.between(-1, 1)), `${id}\r\n${noise}`);
}

/** Returns headers that must not affect the framing, with the `Connection` options that the message needs. */
export function otherHeaders(random: Prng, options: readonly string[]): string[] {
  const named = some(random, 2, () => random.pick(NAMED));
  const all = (random.chance(0.5) ? [...options, ...named] : [...named, ...options]).map((each) =>
    spell(random, each),
  );
  const values = all.length === 0 || random.chance(0.2) ? all : [all.join(random.pick([',', ', ', ' ,\t']))];
  return [
    ...values.map((value) => `${spell(random, 'Connection')}: ${value}`),
    ...some(random, 2, () => random.pick([...HOP_BY_HOP, ...LOOK_ALIKES])),
    ...some(random, 2, () => `X-Tag: ${random.between(1, 9)}`),
  ];
}

export const withLength = (random: Prng, body: string): Framed => ({
  validity: 'valid',
  headers: [`${spell(random, 'Content-Length')}:${random.pick([' ', ' ', '', '  ', ' 00'])}${body.length}`],
  payload: body,
});

/** Returns the chunks of a body, without the last chunk. */
function chunksOf(random: Prng, body: string): string {
  let text = '';
  for (let at = 0; at < body.length;) {
    const data = body.slice(at, at + random.between(1, random.pick([4, body.length, body.length])));
    const size = random.pick(['', '', '00']) + spell(random, data.length.toString(16));
    text += `${size}${random.pick(EXTENSIONS)}\r\n${data}\r\n`;
    at += data.length;
  }
  return text;
}

export const inChunks = (random: Prng, body: string): Framed => ({
  validity: 'valid',
  headers: [`${spell(random, 'Transfer-Encoding')}: ${spell(random, 'chunked')}`],
  payload: `${chunksOf(random, body)}${random.pick(['0', '000'])}${random.pick(EXTENSIONS)}\r\n${random.pick(TRAILERS)}\r\n`,
});

/** Frames a body in one of the ways on which HTTP parsers have disagreed. */
export function misframed(random: Prng, body: string): Framed {
  const { length } = body;
  const chunked = 'Transfer-Encoding: chunked';
  const chunks = chunksOf(random, body);
  const whole = `${chunks}0\r\n\r\n`;
  const invalid = (payload: string, ...headers: string[]): Framed => ({
    validity: 'invalid',
    headers,
    payload,
  });
  const dubious = (payload: string, ...headers: string[]): Framed => ({
    validity: 'dubious',
    headers,
    payload,
  });
  return random.pick([
    invalid(body, `Content-Length: ${length}`, `Content-Length: ${length + 1}`),
    invalid(body, `Content-Length: 0, ${length + 1}`),
    invalid(body, `Content-Length: ${random.pick(['+', '-', '0x', '1 '])}${length}`),
    invalid(body, `Content-Length: ${2n ** 64n + BigInt(length)}`),
    invalid(body, `Content-Length : ${length}`),
    invalid(whole, 'Transfer-Encoding : chunked'),
    invalid(whole, `Transfer-Encoding: ${random.pick(['xchunked', 'gzip, chunked', 'chunked, gzip'])}`),
    invalid(`${chunks}${random.pick(['z', '-0', '+0', '0x0', '', '10000000000000000'])}\r\n\r\n`, chunked),
    ...(length > 0 ? [invalid(`${chunks.slice(0, -2)}xx0\r\n\r\n`, chunked)] : []),
    dubious(body, `Content-Length: ${length}`, `Content-Length: ${length}`),
    dubious(body, `X-Note: a\nContent-Length: ${length}`),
    dubious(whole, chunked, `Content-Length: ${random.pick([0, 3, whole.length])}`),
    dubious(`${chunks}0${random.pick(['\n\n', ' \r\n\r\n', '\r\n\n'])}`, chunked),
  ]);
}

/** Returns the ascending offsets at which a message is split into writes. */
export function cutsOf(random: Prng, bytes: string): number[] {
  const offsets = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
  if (bytes.length < 400 && random.chance(0.03)) return offsets(bytes.length);
  const nearLineEnd = (): number =>
    bytes.indexOf('\r\n', random.between(0, bytes.length)) + random.between(0, 2);
  const cuts = [
    ...(random.chance(0.3) ? [bytes.indexOf('\r\n\r\n') + 4] : []),
    ...(random.chance(0.3) ? some(random, 4, () => random.between(0, bytes.length)) : []),
    ...(random.chance(0.3) ? some(random, 4, nearLineEnd) : []),
  ];
  return [...new Set(cuts)].sort((a, b) => a - b);
}
