/** Picks the warnings of the build program and the installers out of a build's log. */
import { stripVTControlCharacters } from 'node:util';
import { withoutCredentials } from '../../code/manifests/inputs.ts';

const MAX_WARNINGS = 10;
const MAX_LENGTH = 400;
const BUILD_WARNING = /^warning: (.+)/;
/**
 * Matches the warnings of npm, pip and pnpm. uv's warnings have the same format as those of fsched's build program.
 * pnpm prints its list of unapproved scripts inside a box.
 */
const INSTALLER_WARNING =
  /^(?:npm warn |WARNING: |DEPRECATION: |\s?\[?WARN\]?\s|[│\s]{0,8}(?=Ignored build scripts))(.+)/;

/**
 * Returns the warnings in a build log. The build program's warnings come first, because an installer may list dozens
 * of deprecated packages.
 */
export function warningsIn(log: string, runId: string): string[] {
  const lines = log.split('\n').map((line) => stripVTControlCharacters(line.slice(0, 4 * MAX_LENGTH)));
  const found = [BUILD_WARNING, INSTALLER_WARNING].flatMap((pattern) =>
    lines.flatMap((line) => pattern.exec(line)?.[1] ?? []),
  );
  const texts = [
    ...new Set(
      found.map((text) =>
        withoutCredentials(text)
          .replace(/[\p{Cc}│]/gu, ' ')
          .trim()
          .slice(0, MAX_LENGTH),
      ),
    ),
  ];
  const more = texts.length - MAX_WARNINGS;
  return more > 0
    ? [...texts.slice(0, MAX_WARNINGS), `the build has ${more} more warnings: see "fsched watch ${runId}"`]
    : texts;
}
