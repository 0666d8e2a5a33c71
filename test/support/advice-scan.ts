/** Finds the texts for users that tell them to remove, empty or replace something. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript6';

const ROOT = join(import.meta.dirname, '../..');
const SOURCES = ['{cli,node,protocols}/**/*.{ts,tsx}', 'packaging/*.mjs'];
const PROSE = ['README.md', 'docs/**/*.{md,yml,json}', 'packaging/{*.sh,debian/*,docker/*}', 'cli/bin/*.sh'];
/** These repeat the source, or describe the design to developers. */
const SKIPPED = /^docs\/(reference|decisions)\//;

const VERBS =
  'remove|delete|empty|replace|wipe|purge|erase|discard|clear|overwrite|uninstall|reinstall|recreate|reset';
/** A verb in the imperative begins a clause. */
const IMPERATIVE = `(?<=^|[.:;,(|] *|\\b(?:and|or|then|first|just|must|should|please|to) )(?:${VERBS}) (?=\\S)`;
const COMMAND = 'fsched (?:node|workers) remove|fsched volume delete|\\brm -\\w*r|--force\\b';
const EMPTY = 'empty (?:or new )?data[ -]dir';
/** The match, and the words after it up to the end of the clause. */
const ADVICE = new RegExp(`(?:${IMPERATIVE}|${COMMAND}|${EMPTY})(?: ?[^\\s.,;:|()]+){0,5}`, 'gim');

export interface Advice {
  readonly file: string;
  readonly clause: string;
  /** The message, or the paragraph or table row of a page. */
  readonly text: string;
}

/** Joins the parts of a message. An inserted constant appears as its name, and any other value as X. */
function textOf(node: ts.Node): string | null {
  if (ts.isStringLiteralLike(node) || ts.isJsxText(node)) return node.text;
  const inserted = (part: ts.Expression): string =>
    textOf(part) ?? /^([A-Z_]{4,}$|\w+Advice\b)/.exec(part.getText())?.[0].replace(/^/, ' ') ?? 'X';
  if (ts.isTemplateExpression(node))
    return (
      node.head.text +
      node.templateSpans.map((each) => inserted(each.expression) + each.literal.text).join('')
    );
  const isSum = ts.isBinaryExpression(node) && node.operatorToken.kind === ts.SyntaxKind.PlusToken;
  return isSum && (textOf(node.left) ?? textOf(node.right)) !== null
    ? inserted(node.left) + inserted(node.right)
    : null;
}

function messagesOf(file: string, source: string): string[] {
  const messages: string[] = [];
  const visit = (node: ts.Node): void => {
    const text = textOf(node.parent ?? node) === null ? textOf(node) : null;
    if (text !== null) messages.push(text);
    node.forEachChild(visit);
  };
  visit(ts.createSourceFile(file, source, ts.ScriptTarget.Latest, true));
  return messages;
}

export function adviceIn(file: string, source: string): Advice[] {
  const texts = /\.(tsx?|mjs)$/.test(file) ? messagesOf(file, source) : source.split('\n');
  return texts
    .map((text) =>
      text
        .replace(/\s+/g, ' ')
        .replace(/\*\*|^ ?([-#]|\d\.) /g, '')
        .trim(),
    )
    .flatMap((text) => (text.match(ADVICE) ?? []).map((clause) => ({ file, clause, text })));
}

export function findAdvice(): Advice[] {
  const mayAdvise = new RegExp(`${VERBS}|${COMMAND}`, 'i');
  return globSync([...SOURCES, ...PROSE], { cwd: ROOT })
    .filter((file) => !SKIPPED.test(file))
    .sort()
    .flatMap((file) => {
      const source = readFileSync(join(ROOT, file), 'utf8');
      return mayAdvise.test(source) ? adviceIn(file, source) : [];
    });
}
