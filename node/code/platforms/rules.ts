/** Checks redirects, rewrites and headers, and reads them from the files `_redirects` and `_headers`. */
import { validateHeaderName, validateHeaderValue } from 'node:http';
import { join } from 'node:path';
import type { FetchRule, HeaderRule } from '../../../protocols/schema/fetch.ts';
import { messageOf } from '../../../protocols/schema/outcome.ts';
import type { Project } from '../plans/project.ts';
import { isRedirect, matcherOf } from '../runtimes/fetch/patterns.ts';
import { PlatformError, quoted, readWhole } from './section.ts';

const MAX_PATTERN_LENGTH = 1024;
const REDIRECT_LINE = /^(\S+)\s+(\S+)(?:\s+([2-5]\d\d)(!)?)?$/;

/**
 * Translates a path in which `*` is any text, and `:name` one segment.
 * @param isExact whether a final slash counts. Otherwise `/a` also matches `/a/`, and `/a/*` also matches `/a`.
 */
export function splatPattern(path: string, isExact = false): string {
  const escaped = path.replace(/[(){}?+\\]|:(?![a-z_])/gi, '\\$&');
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
): Promise<FetchRule[]> {
  return (await linesOf(project, join(directory, '_redirects'))).map(([line, place]) => {
    const [, from, destination = '', status = usual.status, force] =
      REDIRECT_LINE.exec(line.split(/\s#/, 1).join().trim()) ?? [];
    if (from === undefined || /^\w+=/.test(destination))
      throw new PlatformError(
        `${place}: only FROM TO STATUS is supported, without conditions or query parameters`,
      );
    // A Worker may guard a rewritten path, so Cloudflare's rewrites must not add a spelling of it.
    const source = splatPattern(from, usual.isForced && status === '200' && from !== '/*');
    const rule = { ...usual, source, destination, status: Number(status) };
    return checkedRule({ ...rule, ...(force && { isForced: true }) }, place);
  });
}

export async function readHeaders(project: Project, directory: string): Promise<HeaderRule[]> {
  const rules: { source: string; headers: { name: string; value: string }[] }[] = [];
  for (const [line, place] of await linesOf(project, join(directory, '_headers'))) {
    const [name = '', value] = line.split(/:(.*)/).map((each) => each.trim());
    const rule = rules.at(-1);
    if (/^(?:\/|https?:\/\/)/.test(line))
      rules.push({ source: checkedPattern(splatPattern(line), place), headers: [] });
    else if (rule === undefined || value === undefined)
      throw new PlatformError(`${place}: only a path, or NAME: VALUE after a path, is supported`);
    else rule.headers.push(...checkedHeaders({ source: '/', headers: [{ name, value }] }, place).headers);
  }
  return rules;
}
