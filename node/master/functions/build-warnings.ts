/** Picks the warnings of the build program and the installers out of a build's log. */
import { stripVTControlCharacters } from 'node:util';
import { plural } from '../../base/lib/format.ts';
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
/** Matches notices about future versions of packages and of npm, which leave the build's result unchanged. */
const NOTICE =
  /^(?:deprecated |\d+ deprecated subdependencies|Unknown env config |(?:install|allow)-scripts(?!.*\b(?:blocked|skipped)\b))/;

/** Returns the warnings in a build log: first the build program's, and last one line for all that are left out. */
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
  const important = texts.filter((text) => !NOTICE.test(text));
  const shown = important.slice(0, MAX_WARNINGS);
  const deprecated = texts.filter((text) => /^(?:\d+ )?deprecated /.test(text)).length;
  const omitted = [
    ...(important.length > shown.length ? [plural(important.length - shown.length, 'more warning')] : []),
    ...(deprecated > 0 ? [plural(deprecated, 'deprecation notice')] : []),
  ];
  return omitted.length === 0
    ? shown
    : [...shown, `the build has ${omitted.join(' and ')}: see "fsched watch ${runId}"`];
}
