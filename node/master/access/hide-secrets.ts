/**
 * Replaces secrets in a program's text. A secret may be quoted in part, because the program, a runtime or a node has cut
 * the text, so any few consecutive characters of it count. It may also be escaped for JSON, a URL or HTML. Pure.
 */
import { unescape as decodeLeniently } from 'node:querystring';
import type { Secret } from '../../../protocols/schema/secret.ts';

const MASK = '[secret]';
/** A shorter value, or a shorter line or password in a value, is more likely to be an ordinary word or number. */
const MIN_LENGTH = { value: 4, part: 6 };
/** A quote of this length is found. The host of a URL helps to explain an error, so it takes a longer one. */
const QUOTE_LENGTH = { url: 24, other: 10 };
/** Text can be escaped more than once, as JSON in JSON is. */
const MAX_ESCAPINGS = 3;
const HASH_BITS = 20;
/** Node's own function for this takes quadratic time on sequences without an end. */
const COLOURS = new RegExp(String.raw`${'\u001b'}\[[0-9;]{0,32}[A-Za-z]`, 'g');
const PASSWORD = /(?<=:)[^:@/\s]{1,256}(?=@)/g;
const RUN = /[a-z\d]{8,}/gi;
const ESCAPE = /(?:(?:%|\\x)[\da-f]{2})+|\\u[\da-f]{4}|\\[nrt"'/\\]|&#x?[\da-f]{1,4};|&(?:amp|lt|gt|quot);/gi;
const NAMED: Readonly<Record<string, string>> = {
  '\\n': '\n',
  '\\r': '\r',
  '\\t': '\t',
  '&amp;': '&',
  '&lt;': '<',
  '&gt;': '>',
  '&quot;': '"',
};

/** Words such as "localhost" are part of secrets too, and a traceback needs them. */
const isRandom = (run: string): boolean => /\d|[a-z][A-Z]/.test(run);

function decoded(sequence: string): string {
  if (/^(%|\\x)/i.test(sequence)) return decodeLeniently(sequence.replace(/\\x/gi, '%'));
  if (/^(\\u|&#)/i.test(sequence))
    return String.fromCharCode(Number(sequence.replace(/\\u|&#x/i, '0x').replace(/[&#;]/g, '')));
  return NAMED[sequence] ?? sequence.slice(1);
}

function unescaped(text: string): string {
  let plain = text;
  for (let round = 0; round < MAX_ESCAPINGS; round++) plain = plain.replace(ESCAPE, decoded);
  return plain;
}

/** Returns the texts that give a secret away. A program may print one line of a file, or one part of a URL. */
function partsOf(value: string): string[] {
  const lines = [...new Set([value, unescaped(value)])]
    .flatMap((each) => each.split('\n'))
    .map((line) => line.trim());
  const parts = lines.flatMap((line) => [
    line,
    line.replaceAll(' ', '+'),
    ...(line.match(PASSWORD) ?? []),
    ...(line.match(RUN) ?? []).filter(isRandom),
  ]);
  const minLength = value.trim().length < MIN_LENGTH.part ? MIN_LENGTH.value : MIN_LENGTH.part;
  return parts.filter(({ length }) => length >= minLength);
}

function hashAt(text: string, start: number, size: number): number {
  let hash = 0;
  for (let at = start; at < start + size; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x9e3779b1);
  return hash >>> (32 - HASH_BITS);
}

/** Returns the pieces of `parts`, of one size, that may be in the text. Hashes spare it a string for every piece. */
function quotesIn(text: string, parts: readonly string[], size: number): Set<string> {
  const isInText = new Uint8Array(2 ** HASH_BITS);
  for (let at = 0; at + size <= text.length; at++) isInText[hashAt(text, at, size)] = 1;
  const quotes = new Set<string>();
  for (const part of parts)
    for (let at = 0; at + size <= part.length; at++)
      if (isInText[hashAt(part, at, size)]) quotes.add(part.slice(at, at + size));
  return quotes;
}

/** Takes time in proportion to the sum of the lengths of the text and the parts. */
function masked(text: string, partsBySize: ReadonlyMap<number, readonly string[]>): string {
  const isHidden = new Uint8Array(text.length);
  for (const [size, parts] of partsBySize) {
    const quotes = quotesIn(text, parts, size);
    for (let at = 0; quotes.size > 0 && at + size <= text.length; at++)
      if (quotes.has(text.slice(at, at + size))) isHidden.fill(1, at, at + size);
  }
  if (!isHidden.includes(1)) return text;
  return text
    .replace(/./gs, (unit, at) => (!isHidden[at] ? unit : isHidden[at - 1] ? '' : MASK))
    .toWellFormed();
}

/** Returns a function that removes colours from a program's text, and replaces the secrets in it. */
export function secretsHider(secrets: readonly Pick<Secret, 'value'>[]): (text: string) => string {
  const values = new Set(secrets.map(({ value }) => Buffer.from(value).toString()));
  const parts = Map.groupBy(new Set([...values].flatMap(partsOf)), (part) =>
    Math.min(part.length, part.includes('://') ? QUOTE_LENGTH.url : QUOTE_LENGTH.other),
  );
  return (coloured) => {
    const text = coloured.replace(COLOURS, '');
    if (parts.size === 0) return text;
    const asWritten = masked(text, parts);
    const plain = unescaped(text);
    if (plain === text) return asWritten;
    const asMeant = masked(plain, parts);
    // The escapes stay unless they conceal a secret.
    return unescaped(asWritten) === asMeant ? asWritten : asMeant;
  };
}
