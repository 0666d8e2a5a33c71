/** Checks redirects, rewrites and headers, and reads them from the files `_redirects` and `_headers`. */
import { validateHeaderName, validateHeaderValue } from 'node:http';
import { join } from 'node:path';
import type { FetchRule, HeaderRule } from '../../../protocols/schema/fetch.ts';
import { messageOf } from '../../../protocols/schema/outcome.ts';
import type { Project } from '../plans/project.ts';
import { isRedirect, matcherOf } from '../runtimes/fetch/patterns.ts';
import { listed, PlatformError, quoted, readWhole } from './section.ts';

const MAX_PATTERN_LENGTH = 1024;
const OF_HOST = /^https?:\/\//;
/** The headers that every file gets, unless a rule replaces them. */
const ALWAYS_SENT = ['accept-ranges', 'cache-control', 'content-type', 'etag', 'vary'];
const REDIRECT_LINE = /^(\S+)\s+(\S+)(?:\s+([2-5]\d\d)(!)?)?$/;

/** The platforms read `*` as `/*`, and `a/b` as `/a/b`. A first segment with a dot may be meant as a host. */
const rooted = (path: string): string => path.replace(/^(?=\*|[\w-]+(?:\/|$))/, '/');

/** @param skipped the rules without an effect, each with its place and the reason */
export const skippedWarnings = (skipped: readonly string[]): string[] =>
  skipped.length === 0 ? [] : [`these rules are skipped: ${listed(skipped)}`];

/** Whether a rule is for one host name. The same function serves all of its names, so such a rule is skipped. */
export function skipsHost(path: string, place: string, skipped: string[]): boolean {
  if (OF_HOST.test(path)) skipped.push(`${place} (only for the host ${path.split('/', 3)[2]})`);
  return OF_HOST.test(path);
}

/** A forced rule may hide files, unless it moves visitors to another address. So it is refused instead of skipped. */
export function skipsRedirect(from: string, rule: FetchRule, place: string, skipped: string[]): boolean {
  if (OF_HOST.test(from) && rule.isForced && !(isRedirect(rule) && OF_HOST.test(rule.destination)))
    throw new PlatformError(`${place}: a forced rule for one host is not supported: begin it with the path`);
  return skipsHost(from, place, skipped);
}

/**
 * Translates a path in which `*` is any text, and `:name` one segment.
 * @param isExact whether a final slash counts. Otherwise `/a` also matches `/a/`, and `/a/*` also matches `/a`.
 */
export function splatPattern(path: string, isExact = false): string {
  const escaped = rooted(path).replace(/[(){}?+\\]|:(?![a-z_])/gi, '\\$&');
  if (isExact) return escaped.replace(/\*/g, (_, at) => (at === escaped.length - 1 ? ':splat(.*)' : '(.*)'));
  const [, start = escaped, end] = /^(.*?)(\/?\*)$/.exec(escaped) ?? [];
  const tail = end === undefined ? '{/}?' : end === '*' ? ':splat(.*)' : '{/:splat(.*)}?';
  return (end === undefined ? start.replace(/\/$/, '') : start).replaceAll('*', '(.*)') + tail;
}

/** @param place where the rule is written */
export function checkedPattern(pattern: string, place: string): string {
  try {
    if (!/^\{?\//.test(pattern)) throw new Error('it must begin with /');
    if (pattern.length > MAX_PATTERN_LENGTH) throw new Error('it is too long');
    matcherOf(pattern);
    return pattern;
  } catch (error) {
    throw new PlatformError(`${place}: the path is not supported: ${messageOf(error)}`);
  }
}

export function checkedRule(rule: FetchRule, place: string): FetchRule {
  checkedPattern(rule.source, place);
  if (isRedirect(rule) || /^\/(?!\/)/.test(rule.destination)) return rule;
  if (!/^(?:\w+:)?\/\//.test(rule.destination)) return { ...rule, destination: `/${rule.destination}` };
  throw new PlatformError(
    `${place}: forwarding to ${quoted(rule.destination)} is not supported: fetch it in a function, and add --network`,
  );
}

export function checkedHeaders(rule: HeaderRule, place: string): HeaderRule {
  checkedPattern(rule.source, place);
  for (const { name, value } of rule.headers) {
    if (/^basic-auth$/i.test(name))
      throw new PlatformError(
        `${place}: Basic-Auth is not supported: remove it, and protect the site with --url token`,
      );
    try {
      validateHeaderName(name);
      validateHeaderValue(name, value);
    } catch {
      throw new PlatformError(`${place}: the header ${quoted(name)} is not valid`);
    }
  }
  return rule;
}

/** Returns each line that is neither blank nor a comment, with its place. */
async function linesOf(project: Project, file: string): Promise<(readonly [line: string, place: string])[]> {
  return (await readWhole(project, file))
    .split(/\r\n?|\n/)
    .map((line, at) => [line.trim(), `${file}, line ${at + 1}`] as const)
    .filter(([line]) => line !== '' && !line.startsWith('#'));
}

/** @param usual the status of a rule without one, and whether a rule applies although its file exists */
export async function readRedirects(
  project: Project,
  directory: string,
  usual: Pick<FetchRule, 'status' | 'isForced'>,
  skipped: string[],
): Promise<FetchRule[]> {
  return (await linesOf(project, join(directory, '_redirects'))).flatMap(([line, place]) => {
    const [, from, destination = '', status = usual.status, force] =
      REDIRECT_LINE.exec(line.split(/\s#/, 1).join().trim()) ?? [];
    if (from === undefined || /^\w+=/.test(destination))
      throw new PlatformError(
        `${place}: only FROM TO STATUS is supported, without conditions or query parameters`,
      );
    // A Worker may guard a rewritten path, so Cloudflare's rewrites must not add a spelling of it.
    const source = splatPattern(from, usual.isForced && status === '200' && rooted(from) !== '/*');
    const rule = { ...usual, source, destination, status: Number(status) };
    if (skipsRedirect(from, { ...rule, isForced: force !== undefined }, place, skipped)) return [];
    return checkedRule({ ...rule, ...(force && { isForced: true }) }, place);
  });
}

/** A path of `_headers`, with the lines after it. */
interface Block {
  readonly path: string;
  readonly place: string;
  readonly headers: HeaderRule['headers'][number][];
  readonly removed: string[];
}

export async function readHeaders(
  project: Project,
  directory: string,
  skipped: string[],
): Promise<HeaderRule[]> {
  const blocks: Block[] = [];
  for (const [line, place] of await linesOf(project, join(directory, '_headers'))) {
    const [name = '', value] = line.split(/:(.*)/).map((each) => each.trim());
    const [, removed] = /^!\s+([\w-]+)$/.exec(line) ?? [];
    const block = blocks.at(-1);
    if (/^[/*]/.test(line) || OF_HOST.test(line))
      blocks.push({ path: line, place, headers: [], removed: [] });
    else if (block !== undefined && removed !== undefined) block.removed.push(removed.toLowerCase());
    else if (block === undefined || value === undefined)
      throw new PlatformError(`${place}: only a path, or NAME: VALUE or ! NAME after a path, is supported`);
    else block.headers.push(...checkedHeaders({ source: '/', headers: [{ name, value }] }, place).headers);
  }
  return blocks.flatMap(({ path, place, headers, removed }) => {
    if (skipsHost(path, place, skipped)) return [];
    for (const own of ALWAYS_SENT)
      if (removed.includes(own) && !headers.some(({ name }) => name.toLowerCase() === own))
        skipped.push(`${place} (fsched's own ${own} cannot be removed)`);
    return {
      source: checkedPattern(splatPattern(path), place),
      headers,
      ...(removed.length > 0 && { removed }),
    };
  });
}
