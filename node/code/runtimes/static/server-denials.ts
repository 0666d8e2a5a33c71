/** Finds the paths that the configuration of nginx, Caddy, Apache, IIS or App Engine denies to anonymous visitors. Pure. */
import { join } from 'node:path';

/** A file with more denied sections than this counts as denying all paths. */
const MAX_SECTIONS = 500;
const MAX_ALTERNATIVES = 200;
const MAX_STATEMENT = 512;

const DENIAL = new RegExp(
  `^(?:${[
    'auth_(?:basic|request) (?!off$).*|deny all',
    '(?:basic_?auth|forward_auth)(?: .*)?',
    'Deny from all|Require (?:all denied|local|(?:ip|host) .*)',
    '(?:deny (?:users|roles)=|add .*accessType=Deny|ipSecurity .*allowUnlisted=false).*',
  ].join('|')})$`,
  'i',
);
/** A statement that limits itself and its block to some paths, or to requests other than those for pages. */
const SECTION =
  /^(?:(?:location|Files|FilesMatch|If|limit_except|LimitExcept) |Limit (?!.*GET)|(?:handle|handle_path|route|basic_?auth|forward_auth) [/*])/i;

/**
 * Approximates a regular expression by patterns with `*`, because a tenant's expression could stall the master.
 * Syntax other than anchors, groups and repeated classes stays in the pattern, which then matches no file.
 */
function wildcardsOf(expression: string): string[] {
  const all = new Set([`(${expression})`]);
  for (const each of all) {
    const group = /\((?:\?:)?([^()]*)\)(\?)?/.exec(each);
    if (group === null || all.size > MAX_ALTERNATIVES) continue;
    const [found, inner = '', isOptional] = group;
    for (const choice of [...inner.split('|'), ...(isOptional ? [''] : [])])
      all.add(each.replace(found, () => choice));
  }
  return [...all]
    .filter((each) => !/[(|]/.test(each))
    .map((each) =>
      `*${each}*`
        .replace(/(?:(?<!\\)\.|\[[^\]]{1,32}\]|\\[wd])[*+]|\w\?/g, '*')
        .replace(/^\*\^|\$\*$|\\/g, ''),
    );
}

function pathsOf(section: string, directory: string): string[] {
  const [keyword = '', first = '', second = ''] = section.toLowerCase().split(' ');
  if (keyword === '') return [join(directory, '*')];
  if (/^(?:if|limit)/.test(keyword)) return [];
  if (keyword.startsWith('files')) {
    const names =
      keyword === 'files' && first !== '~' ? [section.slice('files '.length)] : wildcardsOf(second || first);
    return names.flatMap((name) => [join(directory, name), join(directory, '*', name)]);
  }
  if (keyword !== 'location') return [first];
  if (first.startsWith('~')) return wildcardsOf(second);
  if (first === '=') return [second];
  const [, ofIis] = /\bpath=(\S*)/.exec(section) ?? [];
  return [`${ofIis === undefined ? second || first : join(directory, ofIis)}*`];
}

/** Rewrites the tags of Apache and IIS as blocks in braces. */
const withBraces = (text: string): string =>
  text.replace(/<!--.*?(?:-->|$)/gs, '').replace(/<([^<>]*)>/g, (_, tag: string) => {
    if (tag.startsWith('/')) return '\n}\n';
    return `\n${tag.replace(/\s+/g, ' ').replace(/\/$/, '')}${tag.endsWith('/') ? ';' : ' {'}\n`;
  });

/** @param directory the path in the site of the directory that has the file */
export function deniedPaths(text: string, directory: string): string[] {
  const blocks = (/^[ \t]*</m.test(text) ? withBraces(text) : text)
    .replace(/(?<!\S)#.*|["']|\{[^\s{};]+\}/g, '')
    .replace(/\s+/g, (space) => (space.includes('\n') ? '\n' : ' '))
    .replace(/\n\{|deny from all\nallow from all/gi, (found) => (found.endsWith('{') ? '{' : ''));
  const open: string[] = [];
  const denied = new Set<string>();
  for (const [, words = '', end] of blocks.matchAll(/([^{};\n]*)([{};\n]|$)/g)) {
    const statement = words.trim().slice(0, MAX_STATEMENT);
    const section = SECTION.test(statement) ? statement : (open.at(-1) ?? '');
    if (DENIAL.test(statement)) denied.add(section);
    if (end === '{') open.push(section);
    if (end === '}') open.pop();
  }
  return denied.size > MAX_SECTIONS ? ['/*'] : [...denied].flatMap((each) => pathsOf(each, directory));
}

/** A static handler can serve any file under its URL, so its login counts for all paths. */
export function appEngineLogins(text: string): string[] {
  const handlers = text.replace(/(?<!\S)#.*|["']/g, '').split(/^[ \t]*- /m);
  const closed = handlers.filter((handler) => /\blogin: +(?:admin|required)\b/.test(handler));
  if (closed.length > MAX_SECTIONS || closed.some((handler) => /\bstatic_(?:dir|files):/.test(handler)))
    return ['/*'];
  return closed.flatMap((handler) => wildcardsOf(`^${/\burl: +(\S{1,512})/.exec(handler)?.[1]}$`));
}
