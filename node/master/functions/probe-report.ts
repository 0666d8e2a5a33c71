/** Turns the untrusted text that a probe has got from a server into a few printable lines. Pure. */

import type { Secret } from '../../../protocols/schema/secret.ts';
import { printableLines } from '../../../protocols/schema/text.ts';
import { readHtml } from '../../base/lib/html.ts';
import type { Probe } from '../../calls/entries/urls/probe.ts';
import { secretsHider } from '../access/hide-secrets.ts';

export const REPORT_LIMITS = { lines: 40, lineCharacters: 300, frames: 4, addresses: 4 };
/** Bounds the search for secrets. */
const MAX_OUTPUT_CHARACTERS = 64 * 1024;
/** Node and Java print the error before these lines, so a long stack would push it out of the report. */
const FRAME = /^\s+at /;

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
