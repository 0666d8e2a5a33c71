/** The rules for paths and symbolic links in a bundle. Packing and unpacking apply the same rules. */
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { hasControlCharacters, PLAIN_PATH } from '../../../protocols/schema/text.ts';
import { MAX_PATH_LENGTH, quoted } from './member.ts';

const plainPath = new RegExp(PLAIN_PATH, 'u');
const MAX_NAME_BYTES = 255;
/** Linux's limit on symbolic links in one path; see path_resolution(7). */
const MAX_LINKS = 40;
/** The maximum number of steps to resolve one link. It bounds the time spent on an untrusted archive. */
const MAX_STEPS = 512;

/** Returns the rule that a path breaks, or null. */
export function pathProblem(path: string, maxDepth: number): string | null {
  if (path.length > MAX_PATH_LENGTH) return `a path may have at most ${MAX_PATH_LENGTH} characters`;
  if (!plainPath.test(path))
    return 'a path must be relative, without "..", backslashes or control characters';
  const names = path.split('/');
  if (names.length > maxDepth) return `a path may have at most ${maxDepth} components`;
  return names.some((name) => Buffer.byteLength(name) > MAX_NAME_BYTES)
    ? `a name may have at most ${MAX_NAME_BYTES} bytes`
    : null;
}

/**
 * Resolves `path` as the kernel would, given the targets of all symbolic links by path. The result need not exist; the
 * root is the empty string. Normalizing the text is not enough, because `a/..` is outside if `a` links to the root.
 */
export function resolveLinks(path: string, links: ReadonlyMap<string, string>): Outcome<string, string> {
  const refuse = (problem: string) =>
    fail(`the link ${quoted(path)} -> ${quoted(links.get(path) ?? '')} ${problem}`);
  const outside = () => refuse('leads outside the bundle: replace it with a copy, or leave it out');
  const remaining = path.split('/').reverse();
  const resolved: string[] = [];
  let followed = 0;
  let steps = 0;
  for (let name = remaining.pop(); name !== undefined; name = remaining.pop()) {
    if (++steps > MAX_STEPS || followed > MAX_LINKS)
      return refuse('is a loop or too long a chain: remove it');
    if (name === '' || name === '.') continue;
    if (name === '..') {
      if (resolved.pop() === undefined) return outside();
      continue;
    }
    const current = resolved.length === 0 ? name : `${resolved.at(-1)}/${name}`;
    const target = links.get(current);
    if (target === undefined) {
      resolved.push(current);
      continue;
    }
    if (target.startsWith('/')) return outside();
    if (target === '' || hasControlCharacters(target)) return refuse('has an invalid target: remove it');
    followed++;
    remaining.push(...target.split('/').reverse());
  }
  return succeed(resolved.at(-1) ?? '');
}
