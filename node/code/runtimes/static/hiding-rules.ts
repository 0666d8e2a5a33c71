/** Finds other hosts' rules that withhold one of a site's files, which a plain static site would serve. */
import { basename, dirname, join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { parse } from 'smol-toml';
import { orNull } from '../../../base/lib/or-null.ts';
import { decodeText } from '../../bundle/text.ts';
import type { BundleFiles } from '../../bundle/types.ts';
import { stringOf, tableAt } from '../../manifests/inputs.ts';
import { type HostFile, hostFileNamed } from './host-files.ts';
import { isPublic } from './public-paths.ts';
import { appEngineLogins, deniedPaths } from './server-denials.ts';

/** Each rule with a wildcard is compared with every file. More rules than this count as hiding one. */
const MAX_WILDCARDS = 500;
const MAX_BYTES = 256 * 1024;

type Rule = readonly [from: string, to: string, status: number];

/** Returns the rules that apply to all visitors, although a file has their path. */
function forcedRulesIn(text: string, file: string, prefix: string, syntax: HostFile['rules']): Rule[] {
  const name = basename(file);
  if (syntax === 'server' || syntax === 'appEngine') {
    // Only Apache and IIS apply a file to the directory that it is in.
    const isLocal = file.startsWith(prefix) && /(?:htaccess|\.config)$/i.test(name);
    const directory = join('/', isLocal ? dirname(file.slice(prefix.length)) : '.');
    const paths = syntax === 'server' ? deniedPaths(text, directory) : appEngineLogins(text);
    return paths.map((path) => [path, '', 401]);
  }
  const table = tableAt(orNull(() => (name === 'netlify.toml' ? parse(text) : JSON.parse(text))));
  if (syntax === 'azure')
    return [table.routes].flat().flatMap((each): Rule[] => {
      const { route, allowedRoles } = tableAt(each);
      const isOpen = !Array.isArray(allowedRoles) || allowedRoles.includes('anonymous');
      return [[stringOf(route), '', isOpen ? 200 : 401]];
    });
  if (name.startsWith('_redirects'))
    return text.split(/[\r\n]+/).flatMap((line): Rule[] => {
      const [from = '', to = '', status = '', more = '#'] = line.trim().split(/\s+/);
      return /^\d{3}!$/.test(status) && more.startsWith('#') ? [[from, to, Number.parseInt(status, 10)]] : [];
    });
  return [table.redirects].flat().flatMap((each): Rule[] => {
    const { from, to, status = 301, force, source, destination, ...others } = tableAt(each);
    if (['conditions', 'query', 'has', 'missing'].some((key) => key in others)) return [];
    if (name === 'netlify.toml') return force ? [[stringOf(from), stringOf(to), Number(status)]] : [];
    return [
      [
        stringOf(source).replace(/(?::\w{1,64}[*+]|(?::\w{1,64})?\(\.[*+]\))$/, '*'),
        stringOf(destination),
        308,
      ],
    ];
  });
}

const pageOf = (path: string): string => path.toLowerCase().replace(/(?:\/index)?(?:\.html)?\/?$/, '');

/** @param prefix the site's directory, with a final slash unless it is the root of `files` */
export async function hidesFiles(
  files: BundleFiles,
  file: string,
  prefix: string,
  syntax: HostFile['rules'],
): Promise<boolean> {
  const text = decodeText((await files.read(file, MAX_BYTES)) ?? new Uint8Array());
  // A redirect of the front page, or one that keeps the path or the page, moves content and does not hide it.
  const rules = forcedRulesIn(text, file, prefix, syntax).filter(
    ([from, to, status]) =>
      status >= 400 ||
      (status >= 300 && !/:[a-z]|\$\d/i.test(to) && !['', '/*', pageOf(to)].includes(pageOf(from))),
  );
  if (rules.length === 0) return false;
  // This also holds before a build has written the site's files.
  if (rules.some(([from, , status]) => from === '/*' && status === 401)) return true;
  const names = files.paths.flatMap((path) => (path.startsWith(prefix) ? path.slice(prefix.length) : []));
  // The usual denial of dot files is not meant for .well-known.
  const isServed = (name: string): boolean =>
    !name.startsWith('.') && isPublic(name) && hostFileNamed(name) === undefined;
  const pages = new Map(names.map((name) => [pageOf(`/${name}`), name]));
  const exact = rules.flatMap(([from]) => pages.get(pageOf(from)) ?? []);
  const wildcards = rules.filter(([from]) => from.includes('*'));
  if (exact.some(isServed) || wildcards.length > MAX_WILDCARDS) return true;
  for (const [from, to] of wildcards) {
    const [start = '', ...parts] = from.toLowerCase().split('*');
    const end = parts.pop() ?? '';
    const fits = (path: string): boolean =>
      path.startsWith(start) && path.endsWith(end) && parts.every((part) => path.includes(part));
    const covered = names.filter((name) => fits(`/${name.toLowerCase()}`));
    if (covered.some((name) => (to === '' || pageOf(`/${name}`) !== pageOf(to)) && isServed(name)))
      return true;
    await nextTurn();
  }
  return false;
}
