/** The paths at which each platform serves a function. */
import type { IncomingMessage } from 'node:http';
import type { FetchAssets } from '../../../../protocols/schema/fetch.ts';
import type { Loaded } from './forms.ts';
import type { Listener } from './listener.ts';
import { canonicalPath, matcherOf, type Parameters } from './patterns.ts';
import type { Route } from './router.ts';

/** The other keys of a Netlify function's `config` size or place it there. */
const NETLIFY_KEYS = ['path', 'excludedPath', 'method', 'preferStatic', 'schedule', 'background'];
const NETLIFY_INERT = [
  'generator',
  'name',
  'region',
  'memory',
  'vcpu',
  'timeout',
  'nodeBundler',
  'includedFiles',
  'externalNodeModules',
];
const PARAMETER = /^\[(.+)\]$/;

const textsOf = (value: unknown): string[] => [value ?? []].flat().map(String);

export function workerRoutes(listener: Listener, assets: FetchAssets | undefined): Route[] {
  if (assets?.workerFirst === undefined) {
    const isNavigation = ({ headers }: IncomingMessage): boolean => headers['sec-fetch-mode'] === 'navigate';
    const matches: Route['matches'] = (_path, incoming) =>
      assets?.answersNavigation && isNavigation(incoming) ? null : {};
    return [{ stage: 'last', listener, matches }];
  }
  const paths = assets.workerFirst.paths.map(matcherOf);
  const except = assets.workerFirst.except.map(matcherOf);
  const isExcepted = (path: string): boolean => except.some((each) => each(path));
  const hasFallback = assets.fallback !== undefined;
  return [
    {
      stage: 'first',
      listener,
      matches: (path) => (paths.some((each) => each(path)) && !isExcepted(path) ? {} : null),
    },
    { stage: 'last', listener, matches: (path) => (hasFallback || isExcepted(path) ? null : {}) },
  ];
}

/** @param path as in `/api/users/[id]` */
export function vercelRoute(listener: Listener, path: string): Route {
  const segments = path
    .split('/')
    .map((text) => ({ name: PARAMETER.exec(text)?.[1], text: canonicalPath(text) }));
  const matches = (requested: string): Parameters | null => {
    const given = requested.replace(/(?:\/index)?(?:\.[cm]?[jt]sx?)?\/?$/, '').split('/');
    const whole = requested.replace(/\/$/, '').split('/');
    const own = segments.at(-1)?.name === undefined ? given : whole;
    const fits =
      own.length === segments.length &&
      segments.every(({ name, text }, at) => name !== undefined || text === own[at]);
    return fits
      ? Object.fromEntries(
          segments.flatMap(({ name }, at) => (name === undefined ? [] : [[name, own[at] ?? '']])),
        )
      : null;
  };
  return { stage: segments.some(({ name }) => name !== undefined) ? 'last' : 'file', listener, matches };
}

/** Orders Vercel's paths so that a name precedes a parameter. */
export const vercelOrder = (a: string, b: string): number =>
  a.replaceAll('/[', '/\uffff') < b.replaceAll('/[', '/\uffff') ? -1 : 1;

/** Translates the wildcard of URLPattern. Netlify also accepts a final slash. */
const netlifyMatcher = (pattern: string) =>
  matcherOf(`${pattern.replace(/(?<!:\w+|[)}\\]|\([^)]*)\*/g, '(.*)').replace(/\/$/, '')}{/}?`);

/** @throws if `config` asks for something that would not happen */
export function netlifyRoute(
  file: string,
  listener: Listener,
  config: Loaded['config'],
  usualPath: string,
): Route {
  const unknown = Object.keys(config).find(
    (key) => !NETLIFY_KEYS.includes(key) && !NETLIFY_INERT.includes(key),
  );
  if (unknown !== undefined)
    throw new Error(`${file}: config.${unknown} is not supported: do its work in the function instead`);
  const own = textsOf(config.path);
  const paths = (own.length === 0 ? [`${usualPath}{/(.*)}?`] : own).map(netlifyMatcher);
  const excluded = textsOf(config.excludedPath).map(netlifyMatcher);
  const methods = textsOf(config.method).map((each) => each.toUpperCase());
  const matches: Route['matches'] = (path, { method = '' }, requested = path) => {
    if (methods.length > 0 && !methods.includes(method)) return null;
    if (excluded.some((each) => each(path) ?? each(requested))) return null;
    const found = paths.map((each) => each(path)).find(Boolean) ?? null;
    return found && own.length === 0 ? {} : found;
  };
  return { stage: config.preferStatic ? 'spare' : 'first', listener, matches };
}
