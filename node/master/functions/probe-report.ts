/** Turns the untrusted text that a probe has got from a server into a few printable lines. Pure. */

import type { Secret } from '../../../protocols/schema/secret.ts';
import { printableLines } from '../../../protocols/schema/text.ts';
import { readHtml } from '../../base/lib/html.ts';
import type { Probe } from '../../calls/entries/urls/probe.ts';

export const REPORT_LIMITS = { lines: 40, lineCharacters: 300, frames: 4, addresses: 4 };
/** Bounds the search for secrets. */
const MAX_OUTPUT_CHARACTERS = 64 * 1024;
/** A shorter value is more likely to be an ordinary word or number. */
const MIN_SECRET_LENGTH = 6;
const MAX_HIDDEN = 4096;
/** Node and Java print the error before these lines, so a long stack would push it out of the report. */
const FRAME = /^\s+at /;
/** Node's own function for this takes quadratic time on sequences without an end. */
const COLOURS = new RegExp(String.raw`${'\u001b'}\[[0-9;]{0,32}[A-Za-z]`, 'g');
const PASSWORD = /(?<=:)[^:@/\s]{1,256}(?=@)/g;
const RUN = /[a-z\d]{8,}/gi;
/** Words such as "localhost" are part of secrets too, and a traceback needs them. */
const isRandom = (run: string): boolean => /\d|[a-z][A-Z]/.test(run);

const shortened = (line: string): string =>
  line.length > REPORT_LIMITS.lineCharacters
    ? `${line.slice(0, REPORT_LIMITS.lineCharacters).toWellFormed()}…`
    : line;

function textOfBody(body: string): string {
  if (body.includes('\0')) return '';
  return body.trimStart().startsWith('<') ? readHtml(body).text : body;
}

function lastLines(output: string): string[] {
  let frames = 0;
  return output
    .split(/[\r\n]+/)
    .filter((line) => {
      frames = FRAME.test(line) ? frames + 1 : 0;
      return line.trim() !== '' && frames <= REPORT_LIMITS.frames;
    })
    .slice(-REPORT_LIMITS.lines);
}

/** Returns a function that removes colours from a program's text, and replaces the secrets in it. */
export function secretsHider(secrets: readonly Pick<Secret, 'value'>[]): (text: string) => string {
  const hidden = [...new Set(secrets.flatMap(({ value }) => Buffer.from(value).toString().split('\n')))]
    // A program may print one part of a URL, or escape the punctuation of a key.
    .flatMap((line) => [
      line.trim(),
      ...(line.match(PASSWORD) ?? []),
      ...(line.match(RUN) ?? []).filter(isRandom),
    ])
    .filter(({ length }) => length >= MIN_SECRET_LENGTH)
    .sort((a, b) => b.length - a.length)
    .slice(0, MAX_HIDDEN);
  return (text) =>
    hidden.reduce((rest, value) => rest.replaceAll(value, '[secret]'), text.replace(COLOURS, ''));
}

/** Returns the lines that follow the headline. Debug pages and tracebacks may quote the values of `secrets`. */
export function explainProbe(
  { body, output, flaw }: Pick<Probe, 'body' | 'output' | 'flaw'>,
  secrets: readonly Pick<Secret, 'value'>[],
): string[] {
  const cleaned = secretsHider(secrets);
  const excerpt = cleaned(textOfBody(cleaned(body)))
    .replace(/\s+/g, ' ')
    .trim();
  const lines = lastLines(cleaned(output.slice(-MAX_OUTPUT_CHARACTERS)));
  return [
    ...(flaw?.addresses ?? []).slice(0, REPORT_LIMITS.addresses).map(cleaned).map(shortened),
    ...(excerpt === '' ? [] : [`its response began with: ${shortened(excerpt)}`]),
    ...(lines.length === 0 ? [] : ['its output ended with:', ...lines.map(shortened)]),
  ].map(printableLines);
}
