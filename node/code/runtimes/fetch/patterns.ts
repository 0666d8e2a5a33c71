/** Matches paths against the patterns of rules, and fills in their destinations. Pure. */
import { type Key, pathToRegexp } from 'path-to-regexp';
import type { FetchRule } from '../../../../protocols/schema/fetch.ts';
import { orNull } from '../../../base/lib/or-null.ts';

/** The parts of a path, still percent-encoded. Unnamed ones have the keys 0, 1 and so on. */
export type Parameters = Readonly<Record<string, string>>;
export type Matcher = (path: string) => Parameters | null;

/** The escapes of `$&+,:;=@`, which a path may contain as they are. */
const DELIMITER = /%(?:2[46BC]|3[ABD]|40)/g;
const ENDINGS = ['', '/', '.html', '/index', '/index.html'];
const REFERENCE = /:([a-z_]\w*)[*+]?|\$(\d)/gi;

export const isRedirect = ({ status }: Pick<FetchRule, 'status'>): boolean => status >= 300 && status < 400;

export const decoded = (text: string): string => orNull(() => decodeURIComponent(text)) ?? text;

/** Returns a path as Cloudflare spells the address of a file. */
export const escapedPath = (path: string): string =>
  path.replace(/[^/]+/g, (segment) => encodeURIComponent(decoded(segment))).replace(/\/{2,}/g, '/');

/** Returns a path in one spelling. Otherwise `/%61dmin` would pass a rule for `/admin`, and still find its file. */
export const canonicalPath = (path: string): string =>
  escapedPath(path).replace(DELIMITER, decodeURIComponent);

/** The other paths that may lead to the file or function of a request. */
export interface Aliases {
  readonly paths: readonly string[];
  readonly leadsThere: (path: string) => Promise<boolean>;
}

/** Returns the other paths at which the same page or function may be served. */
export function aliasesOf(path: string): string[] {
  const stems = [/\/$/, /(?:\/index)?(?:\.html|\.[cm]?[jt]sx?)?\/?$/].map((end) => path.replace(end, ''));
  const aliases = stems.flatMap((stem) => ENDINGS.map((ending) => stem + ending));
  return [...new Set(aliases)].filter((alias) => alias !== path && alias.startsWith('/'));
}

/** @throws if the pattern is not valid */
export function matcherOf(pattern: string): Matcher {
  const keys: Key[] = [];
  const expression = pathToRegexp(pattern, keys, {
    strict: true,
    sensitive: true,
    delimiter: '/',
    encode: canonicalPath,
  });
  return (path) => {
    const match = expression.exec(path);
    return match && Object.fromEntries(keys.map(({ name }, at) => [name, match[at + 1] ?? '']));
  };
}

/** Returns the names to which a destination refers. */
export const referencesIn = (destination: string): string[] =>
  Array.from(destination.matchAll(REFERENCE), ([, name = '']) => name);

export function filledIn(destination: string, parameters: Parameters): string {
  const queryAt = `${destination}?`.indexOf('?');
  return destination.replace(REFERENCE, (reference, name: string | undefined, number: string, at: number) => {
    const key = name ?? String(Number(number) - 1);
    if (!Object.hasOwn(parameters, key)) return reference;
    return at > queryAt ? encodeURIComponent(decoded(parameters[key] ?? '')) : (parameters[key] ?? '');
  });
}
