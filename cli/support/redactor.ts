/** Redacts text for sharing. It removes this machine's known secrets and anything that looks like a secret. */

import { readSmallBytes } from '../../node/base/os/small-file.ts';
import { encodingOf } from '../../protocols/input/text.ts';

const HIDDEN = '(hidden)';
/**
 * The minimum length of a word in a secret file that is redacted on its own. Shorter words are assumed to be field
 * names.
 */
const MIN_WORD = 16;

/** fsched tokens, PEM private keys, credentials in headers and URLs, and fields with secret-like names. */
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
  /** The secrets to redact, sorted longest first because one secret may contain another. */
  readonly #secrets: readonly string[];

  constructor(secrets: Iterable<string>) {
    const whole = [...secrets].flatMap((secret) => [secret, JSON.stringify(secret).slice(1, -1)]);
    this.#secrets = [...new Set(whole)]
      .filter((secret) => secret !== '')
      .toSorted((left, right) => right.length - left.length);
  }

  /** Creates a redactor for `values` and the contents of `files`. Unreadable files are skipped. */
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

/** Returns a file's content in each common encoding, and each long word in it, such as the lines of a key. */
function secretsIn(bytes: Buffer): readonly string[] {
  if (bytes.length === 0) return [];
  const text = new TextDecoder(encodingOf(bytes)).decode(bytes).trim();
  const encoded = (['hex', 'base64', 'base64url'] as const).map((encoding) => bytes.toString(encoding));
  const words = text.split(/[^\w+/=-]+/).filter((word) => word.length >= MIN_WORD);
  return [text, ...encoded, ...words];
}
