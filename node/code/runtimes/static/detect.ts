/** Checks the settings of a static site against each other and against its files. Pure. */
import type { Handler } from '../../../../protocols/schema/function.ts';
import type { FunctionConfig } from '../../../../protocols/schema/function-config.ts';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { PLAIN_PATH } from '../../../../protocols/schema/text.ts';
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
/** The files in which other hosts look for redirects, headers and passwords. */
export const FOREIGN_RULES = [
  '_redirects',
  '_headers',
  '.htaccess',
  'netlify.toml',
  'vercel.json',
  'Staticfile',
];

export const siteConflictOf = (config: FunctionConfig): string | undefined =>
  OF_PROGRAMS.find((key) => config[key] !== undefined);

export function siteSettingsProblem(config: FunctionConfig): string | null {
  if (config.static === undefined)
    return config.static_fallback === undefined
      ? null
      : '"static_fallback" needs a static site: add --static, or remove it';
  const other = siteConflictOf(config);
  if (other !== undefined) return `"static" only serves files, so it cannot be combined with "${other}"`;
  return config.runtime !== undefined && config.build === undefined
    ? '"runtime" applies only to the build of a static site: add --build, or remove it'
    : null;
}

export function siteHandler(
  paths: readonly string[],
  directory: string,
  fallback: string | undefined,
): Outcome<Handler, string> {
  const prefix = prefixOf(directory);
  const served = paths.filter((path) => path.startsWith(prefix) && isPublic(path.slice(prefix.length)));
  const index = `${prefix}index.html`;
  const file = served.includes(index)
    ? index
    : served.find((path) => path.length <= 1024 && VALID_PATH.test(path));
  if (file === undefined)
    return fail(
      `the bundle has no directory ${directory} with files to serve: build it first, or correct --static`,
    );
  if (fallback !== undefined && !served.includes(prefix + fallback))
    return fail(
      `the site does not serve ${prefix + fallback}: correct --static-fallback, which is relative to --static`,
    );
  const site = { directory, ...(fallback !== undefined && { fallback }) };
  return succeed({ runtime: 'http', file, name: 'site', language: 'node', site });
}

export function siteWarnings(paths: readonly string[], directory: string | undefined): string[] {
  if (directory === undefined) return [];
  const places = ['', prefixOf(directory)];
  return FOREIGN_RULES.filter((name) => places.some((place) => paths.includes(place + name))).map(
    (name) => `${name} is not read: for redirects, headers or passwords, start a web server with --serve`,
  );
}
