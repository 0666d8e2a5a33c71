/**
 * Finds the credentials of `.env` and its samples that a deploy does not set. Such files are not uploaded, so the
 * master cannot. Without its key, an application may use a public default or skip a check, which no request shows.
 */
import { readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { orNull } from '../../node/base/lib/or-null.ts';
import { readerOf } from '../../node/code/bundle/files.ts';
import { someOf } from '../../node/code/bundle/misnamed.ts';
import { ignoreRules } from '../../node/code/bundle/pack.ts';
import { decodeText } from '../../node/code/bundle/text.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { VARIABLE_FILES } from './left-out.ts';

const SAMPLE = /^(?:\.?env[._-](?:example|sample|template|dist)|(?:example|sample)\.env)$/i;
const CREDENTIAL = /(?:^|_)(?:SECRET(?:_KEY)?|PASSWORD|SALT|(?:APP|JWT|ENCRYPTION|SIGNING)_KEY)$/;
/** A local value shows that these are in use, whereas a sample also lists those of optional services. */
const ACCESS_KEY = /(?:^|_)(?:(?:API_?|ACCESS_|ADMIN_|AUTH_)KEYS?|TOKEN|PASS)$/;
/** Bundlers put these into the pages, so they protect nothing. */
const FOR_BROWSERS = /^(?:VITE|REACT_APP|(?:\w+_)?PUBLIC)_/;
const MAX_BYTES = 256 * 1024;
const MAX_NAMED = 5;

/** @param given the names of the deploy's plain and secret variables */
export async function sampleWarnings(
  root: string,
  { paths, ignored }: { readonly paths: readonly string[]; readonly ignored: readonly string[] },
  given: readonly string[],
): Promise<string[]> {
  const all = [...ignored, ...paths];
  const file = all.find((path) => SAMPLE.test(path));
  // The user's own file is either uploaded, or named as left out.
  if (file === undefined || all.includes('.env')) return [];
  const bytes = await readerOf(realpathSync(root))
    .read(file, MAX_BYTES)
    .catch(() => null);
  const assigned = decodeText(bytes ?? Buffer.of()).matchAll(/^[ \t]*(?:export )?(\w{1,128})[ \t]*=/gm);
  const names = new Set(assigned.map(([, name = '']) => name));
  const unset = [...names].filter((name) => CREDENTIAL.test(name) && !given.includes(name));
  if (unset.length === 0) return [];
  const more = unset.length > MAX_NAMED ? ` and ${unset.length - MAX_NAMED} more` : '';
  return [
    `${file} has ${unset.slice(0, MAX_NAMED).join(', ')}${more}, which this deploy does not set, so the application may use a public default: pass those that it needs with --secret-env`,
  ];
}

/**
 * Stops a public deploy that keeps no earlier secrets, if only a file that is left out has one of its credentials.
 * @param given the names of the deploy's plain and secret variables
 */
export function requireCredentials(root: string, given: readonly string[]): void {
  const namesIn = (file: string): string[] =>
    Object.entries(orNull(() => parseEnv(decodeText(readFileSync(join(root, file))))) ?? {}).flatMap(
      ([name, value]) => (value ? name : []),
    );
  const files = VARIABLE_FILES.filter((file) => namesIn(file).length > 0);
  const uploaded = files.filter((file) => !ignoreRules(root)(file, false));
  const known = [...given, ...uploaded.flatMap(namesIn)];
  for (const file of files) {
    const unset = namesIn(file).filter(
      (name) =>
        (CREDENTIAL.test(name) || ACCESS_KEY.test(name)) && !FOR_BROWSERS.test(name) && !known.includes(name),
    );
    if (unset.length > 0)
      throw new CliError(
        EXIT.USAGE,
        `${file} is not uploaded, so this public function would lack ${someOf(unset)}, which may protect it: pass each with --secret-env NAME=FILE, or --env NAME= to leave it empty, or add the line !/${file} to .fschedignore`,
      );
  }
}
