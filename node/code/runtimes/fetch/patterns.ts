/** Matches paths against the patterns of rules, and fills in their destinations. Pure. */
import { type Key, pathToRegexp } from 'path-to-regexp';
import type { FetchRule } from '../../../../protocols/schema/fetch.ts';
import { orNull } from '../../../base/lib/or-null.ts';

/** The parts of a path, still percent-encoded. Unnamed ones have the keys 0, 1 and so on. */
export type Parameters = Readonly<Record<string, string>>;
export type Matcher = (path: string) => Parameters | null;

const UNRESERVED = /[\w.~!$&'()*+,;=:@-]/;
const REFERENCE = /:([a-z_]\w*)[*+]?|\$(\d)/gi;

export const isRedirect = ({ status }: Pick<FetchRule, 'status'>): boolean => status >= 300 && status < 400;

export const decoded = (text: string): string => orNull(() => decodeURIComponent(text)) ?? text;

/** Returns a path in one spelling. Otherwise `/%61dmin` would pass a rule for `/admin`, and still find its file. */
export const canonicalPath = (path: string): string =>
  path
    .replace(/%[\da-f]{2}/gi, (code) =>
      UNRESERVED.test(decoded(code)) && decoded(code) !== code ? decoded(code) : code.toUpperCase(),
    )
    .replace(/\/{2,}/g, '/');

export const encodedPath = (text: string): string =>
  canonicalPath(encodeURI(text).replace(/%25(?=[\da-f]{2})/gi, '%'));

/** @throws if the pattern is not valid */
export function matcherOf(pattern: string): Matcher {
  const keys: Key[] = [];
  const expression = pathToRegexp(pattern, keys, {
    strict: true,
    sensitive: true,
    delimiter: '/',
    encode: encodedPath,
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
  const filled = destination.replace(
    REFERENCE,
    (reference, name: string | undefined, number: string, at: number) => {
      const key = name ?? String(Number(number) - 1);
      if (!Object.hasOwn(parameters, key)) return reference;
      return at > queryAt ? encodeURIComponent(decoded(parameters[key] ?? '')) : (parameters[key] ?? '');
    },
  );
  // A visitor must not turn a path into the address of another host.
  return /^\/(?!\/)/.test(destination) ? filled.replace(/^\/+/, '/') : filled;
}
