/** Priorities for lines that go to the systemd journal. See sd-daemon(3), and JOURNAL_STREAM in systemd.exec(5). */
import { fstatSync } from 'node:fs';
import { orNull } from '../node/base/lib/or-null.ts';
import type { Environment } from '../node/daemon/config/config.ts';

export const ERROR_PREFIX = '<3>';
/** Journal priority prefixes, keyed by pino's numeric log level. */
const PREFIXES: Readonly<Record<string, string>> = { 60: '<2>', 50: ERROR_PREFIX, 40: '<4>', 20: '<7>' };

/**
 * Whether standard error goes to the journal. JOURNAL_STREAM alone does not prove this, because a process inherits the
 * variable even if its standard error is redirected.
 */
export function logsToJournal({ JOURNAL_STREAM }: Environment): boolean {
  const stream = orNull(() => fstatSync(2, { bigint: true }));
  return stream !== null && JOURNAL_STREAM === `${stream.dev}:${stream.ino}`;
}

/**
 * Wraps a formatter of JSON log records so that each line starts with its priority. The journal strips that prefix.
 */
export const withPriority =
  (format: (record: string) => string = String) =>
  (record: string): string => {
    const prefix = PREFIXES[/^\{"level":(\d+)/.exec(record)?.[1] ?? ''] ?? '<6>';
    return format(record).replace(/[^\n]+/g, (line) => prefix + line);
  };

/**
 * Converts journal messages to JSON lines. Messages from systemd and from a failed node startup arrive as plain text.
 */
export const journalToNdjson = (text: string): string =>
  text.replace(/[^\n]+/g, (line) =>
    line.startsWith('{') && orNull(() => JSON.parse(line)) !== null ? line : JSON.stringify({ msg: line }),
  );
