/**
 * Tells a default export that serves HTTP requests from one that handles events. The text is untrusted, so every
 * regular expression must follow the rules in `source-outline.ts`.
 */
import { captures } from '../source-outline.ts';
import { outlineNode } from './outline.ts';

const EXPORTED = /\b(?:module\.exports ?=|exports\.default ?=|export default|export =) ?(?=(.{1,255}))/g;
const NAME = /^([\w$]{1,64})(?![\w$]| ?[(.]| ?=>)/;
/** Matches a call of Express, also as TypeScript compiles it, or a new application of another framework. */
const APPLICATION = /^(?:express\(|\(0, ?express_\d\.default\)\(|new (?:Koa|Hono)\b)/;
/** Matches the start of a request listener or of a Fastify plugin. A handler's second parameter is its context. */
const LISTENER =
  /^(?:async ?)?(?:function ?[\w$]{0,64} ?)?\( ?(?:fastify\b|_?req(?:uest)?\b[^,()]{0,64}, ?(?:res|response|reply)\b)/;

/**
 * Whether the file's default export is evidently a web application, and so cannot work as a handler. A wrapped
 * application, such as `serverless(app)`, is a handler, and so is every export that the file does not explain.
 */
export function exportsWebApplication(text: string): boolean {
  const code = outlineNode(text).code.replace(/\s+/g, ' ');
  const values = [...captures(code, EXPORTED), ...captures(code, /[{,] ?([\w$]{1,64}) as default\b/g)];
  // Each assignment replaces the previous one.
  const value = values.at(-1) ?? '';
  const name = NAME.exec(value)?.[1]?.replaceAll('$', '\\$');
  if (isServer(value)) return true;
  if (name === undefined) return false;
  const own = String.raw`(?<![\w$.])${name}`;
  const definition = new RegExp(
    String.raw`${own}(?: ?: ?[\w.]{1,64})? ?= ?(?=(.{1,255}))|\b(?=(function ${name} ?\(.{1,255}))`,
    'g',
  );
  const last = Array.from(code.matchAll(definition)).at(-1);
  // Only calls after the last assignment count. `use` proves nothing, because Middy's handlers have that method too.
  const use = new RegExp(String.raw`${own} ?\.(?:listen\(|(?:get|post|all|route)\( ?"")`);
  return isServer(last?.[1] ?? last?.[2] ?? '') || use.test(code.slice(last?.index));
}

const isServer = (value: string): boolean => APPLICATION.test(value) || LISTENER.test(value);
