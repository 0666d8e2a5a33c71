/**
 * Tells a default export that serves HTTP requests from one that handles events. The text is untrusted, so every
 * regular expression must follow the rules in `source-outline.ts`.
 */
import { captures } from '../source-outline.ts';
import { outlineNode } from './outline.ts';

const EXPORTED = /\b(?:module\.exports ?=|exports\.default ?=|export default|export =) ?(?=(.{1,255}))/g;
const NAME = /^(?!class\b|function\b|async\b|new\b)([\w$]{1,64})(?![\w$]| ?[(.]| ?=>)/;
/** Matches a call of Express, also as TypeScript compiles it, or a new application of another framework. */
const APPLICATION = /^(?:express\(|\(0, ?express_\d\.default\)\(|new (?:Koa|Hono)\b)/;
/** Matches the start of a request listener or of a Fastify plugin. A handler's second parameter is its context. */
const LISTENER =
  /^(?:async ?)?(?:function ?[\w$]{0,64} ?)?\( ?(?:fastify\b|_?req(?:uest)?\b[^,()]{0,64}, ?(?:res|response|reply)\b)/;

interface Definition {
  /** The start of the expression or the function. It is empty if the file does not explain the export. */
  readonly value: string;
  /** Whether routes are added to it, or it is told to listen. */
  readonly isUsedAsServer: boolean;
}

export const isApplication = (value: string): boolean => APPLICATION.test(value);

/** @param code an outline's code on one line */
export function definitionOf(code: string, exported: string): Definition {
  const values = [...captures(code, EXPORTED), ...captures(code, /[{,] ?([\w$]{1,64}) as default\b/g)];
  // Each assignment replaces the previous one.
  const value = exported === 'default' ? (values.at(-1) ?? '') : exported;
  const name = NAME.exec(value)?.[1]?.replaceAll('$', '\\$');
  if (name === undefined) return { value, isUsedAsServer: false };
  const own = String.raw`(?<![\w$.])(?:(?:module\.)?exports\.)?${name}`;
  const definition = new RegExp(
    String.raw`${own}(?: ?: ?[\w.<>]{1,64})? ?= ?(?=(.{1,255}))|\b(?=(function ${name} ?\(.{1,255}))`,
    'g',
  );
  const last = Array.from(code.matchAll(definition)).at(-1);
  // Only calls after the last assignment count. `use` proves nothing, because Middy's handlers have that method too.
  const use = new RegExp(String.raw`${own} ?\.(?:listen\(|(?:get|post|all|route)\( ?"")`);
  return { value: last?.[1] ?? last?.[2] ?? '', isUsedAsServer: use.test(code.slice(last?.index)) };
}

/**
 * Whether the file's default export is evidently a web application, and so cannot work as a handler. A wrapped
 * application, such as `serverless(app)`, is a handler, and so is every export that the file does not explain.
 */
export function exportsWebApplication(text: string): boolean {
  const { value, isUsedAsServer } = definitionOf(outlineNode(text).code.replace(/\s+/g, ' '), 'default');
  return isApplication(value) || LISTENER.test(value) || isUsedAsServer;
}
