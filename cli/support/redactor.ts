/** Takes secrets out of text that goes to others: those that this machine has, wherever they stand, and what looks like one. */

import { readSmallBytes } from '../../node/os/small-file.ts';
import { encodingOf } from '../../protocols/input/text.ts';

const HIDDEN = '(hidden)';
/** Shorter words of a file of secrets are names of its fields. */
const MIN_WORD = 16;

/** Tokens of fsched, keys in PEM, credentials of a header or a URL, and fields that are called like a secret. */
const LOOKS_SECRET: readonly (readonly [pattern: RegExp, instead: string])[] = [
  [/\bfs[aj]_[0-9A-Za-z_-]+/g, HIDDEN],
  [/-----BEGIN [A-Z ]*PRIVATE KEY-----[\s\S]*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)/g, HIDDEN],
  [/\b(bearer|basic)\s+[^\s"'\\]+/gi, `$1 ${HIDDEN}`],
  [/(:\/\/)[^/@\s"']+@/g, `$1${HIDDEN}@`],
  [
    /("[\w-]*(?:password|passphrase|secret|token|authorization|api[_-]?key)"\s*:\s*)"(?:[^"\\]|\\.)*"/gi,
    `$1"${HIDDEN}"`,
  ],
];

export class Redactor {
  /** The longest first: one may be part of another. */
  readonly #secrets: readonly string[];

  constructor(secrets: Iterable<string>) {
    const whole = [...secrets].flatMap((secret) => [secret, JSON.stringify(secret).slice(1, -1)]);
    this.#secrets = [...new Set(whole)]
      .filter((secret) => secret !== '')
      .toSorted((left, right) => right.length - left.length);
  }

  /** Knows what these files hold, those of them that are there and may be read, and `values`. */
  static async of(files: readonly string[], values: readonly string[]): Promise<Redactor> {
    const contents = await Promise.all(
      files.map((file) => readSmallBytes(file).catch(() => Buffer.alloc(0))),
    );
    return new Redactor([...contents.flatMap(secretsIn), ...values]);
  }

  redact(text: string): string {
    const known = this.#secrets.reduce((rest, secret) => rest.replaceAll(secret, HIDDEN), text);
    return LOOKS_SECRET.reduce((rest, [pattern, instead]) => rest.replace(pattern, instead), known);
  }
}

/** A file in all ways in which it is written down, and each long word in it, such as the lines of a key. */
function secretsIn(bytes: Buffer): readonly string[] {
  if (bytes.length === 0) return [];
  const text = new TextDecoder(encodingOf(bytes)).decode(bytes).trim();
  const encoded = (['hex', 'base64', 'base64url'] as const).map((encoding) => bytes.toString(encoding));
  const words = text.split(/[^\w+/=-]+/).filter((word) => word.length >= MIN_WORD);
  return [text, ...encoded, ...words];
}
