/** Checks the settings of a static site against each other and against its files. Pure. */
import { type Handler, siteDirectoryOf } from '../../../../protocols/schema/function.ts';
import type { FunctionConfig } from '../../../../protocols/schema/function-config.ts';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { PLAIN_PATH } from '../../../../protocols/schema/text.ts';
import { hostFileNamed } from './host-files.ts';
import { isPublic, prefixOf } from './public-paths.ts';

const VALID_PATH = new RegExp(PLAIN_PATH);
const OF_PROGRAMS = [
  'handler',
  'entry',
  'command',
  'args',
  'serve',
  'image',
  'port',
  'event_path',
  'processes',
  'scale',
] as const;

export const siteConflictOf = (config: FunctionConfig): string | undefined =>
  OF_PROGRAMS.find((key) => config[key] !== undefined);

export function siteSettingsProblem(config: FunctionConfig): string | null {
  if (siteDirectoryOf(config) === undefined)
    return config.static_fallback === undefined
      ? null
      : '"static_fallback" needs a static site: add --static, or remove it';
  const other = siteConflictOf(config);
  if (other !== undefined) return `"static" only serves files, so it cannot be combined with "${other}"`;
  return config.runtime !== undefined && config.build === undefined
    ? '"runtime" applies only to the build of a static site: add --build, or remove it'
    : null;
}

function mayBeServed(path: string): boolean {
  const kind = hostFileNamed(path);
  return isPublic(path) && (kind === undefined || kind.content !== undefined);
}

export function siteHandler(
  paths: readonly string[],
  directory: string,
  fallback: string | undefined,
): Outcome<Handler, string> {
  const prefix = prefixOf(directory);
  const isServed = (path: string): boolean =>
    path.startsWith(prefix) && mayBeServed(path.slice(prefix.length));
  const index = `${prefix}index.html`;
  const file = paths.includes(index)
    ? index
    : paths.find((path) => isServed(path) && path.length <= 1024 && VALID_PATH.test(path));
  if (file === undefined)
    return fail(
      `the bundle has no directory ${directory} with files to serve: build it first, or correct --static`,
    );
  if (fallback !== undefined && !(paths.includes(prefix + fallback) && isServed(prefix + fallback)))
    return fail(
      `the site does not serve ${prefix + fallback}: correct --static-fallback, which is relative to --static`,
    );
  const site = { directory, ...(fallback !== undefined && { fallback }) };
  return succeed({ runtime: 'http', file, name: 'site', language: 'node', site });
}
