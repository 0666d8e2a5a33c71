/**
 * Lists what a source file defines, without running or fully parsing it. The text is untrusted, so every pattern is
 * either bounded or cannot fail after it has started to consume text.
 */
import type { Runtime } from '../../protocols/schema/function.ts';

export interface Outline {
  /** Top-level names in Python, exported names in JavaScript. */
  readonly names: ReadonlySet<string>;
  /** Functions whose first parameter is called `event`. */
  readonly takesEvent: ReadonlySet<string>;
  /** The text with comments and the content of strings removed. */
  readonly code: string;
}

const QUOTED = String.raw`"(?:\\[^]|[^"\\\n])*"?|'(?:\\[^]|[^'\\\n])*'?`;
const REGEX = String.raw`(?<=(?:[(,=:[!&|?;]|=>|return) ?)/(?:\\.|\[(?:\\.|[^\]\\\n])*\]?|[^/\\\n[])*/?`;
const NOT_CODE: Record<Runtime, RegExp> = {
  python: new RegExp(String.raw`#.*|("""|''')(?:\\[^]|(?!\1)[^\\])*\1?|${QUOTED}`, 'g'),
  node: new RegExp(
    String.raw`^#!.*|//.*|/\*[^]*?(?:\*/|$)|\x60(?:\\[^]|[^\x60\\])*\x60?|${QUOTED}|${REGEX}`,
    'g',
  ),
};

const captures = (code: string, pattern: RegExp): string[] =>
  Array.from(code.matchAll(pattern), (match) => match[1] ?? '');

/** The names that lists such as `a, b as c` bind. */
const listedNames = (lists: readonly string[]): string[] =>
  lists.flatMap((list) => list.split(',')).map((item) => item.trim().split(/\s/).at(-1) ?? '');

function outlinePython(code: string): Outline {
  const names = [
    ...captures(code, /^(?:async )?def (\w+)/gm),
    // `handler = Mangum(app)` is a handler. `handler = logging.StreamHandler()` and `handle = open(…)` are not.
    ...captures(
      code,
      /^(?!handle\b)(\w{1,255}) ?(?::[^=\n]{1,200})?= ?(?![\w.]{0,200}Handler\(|None\b|logg)[A-Za-z_]/gm,
    ),
  ];
  const takesEvent = captures(code, /^(?:async )?def (\w{1,255}) ?\(\s{0,4}_?event\b/gm);
  return { code, names: new Set(names), takesEvent: new Set(takesEvent) };
}

function outlineNode(code: string): Outline {
  const flat = code.replace(/\s+/g, ' ');
  // The second form is how esbuild writes the exports of a CommonJS bundle.
  const objects = captures(flat, /\b(?:module\.exports ?=|export default|__export\(\w{1,255},) ?\{(.*)/g);
  const names = [
    ...captures(flat, /\bexport (?:(?:async )?function|const|let|var) ([\w$]+)/g),
    ...captures(flat, /\bexports\.([\w$]{1,255}) ?=(?!=)/g),
    ...listedNames(captures(flat, /\bexport ?(?:const )?\{([^{}]*)/g)),
    ...objects.flatMap(objectKeys),
  ];
  const takesEvent = captures(
    flat,
    /(?<![\w$])([\w$]{1,64})(?:: [\w.]{1,64})? ?(?:[=:] ?(?:async ?)?(?:function ?)?\(?|\() ?_?event\b/g,
  );
  const value = /\b(?:module\.exports ?=|export default|export =) ?([\w$(].{0,255})/.exec(flat)?.[1];
  if (value !== undefined && !/^(class|new|interface|__toCommonJS)\b/.test(value)) {
    names.push('default');
    if (/^(async ?)?(function ?[\w$]*)? ?\(? ?_?event\b|^(async )?(function )?handler\b/.test(value))
      takesEvent.push('default');
  }
  return { code, names: new Set(names), takesEvent: new Set(takesEvent) };
}

/** The keys of the object literal whose content starts `text`. */
function objectKeys(text: string): string[] {
  let depth = 0;
  let outer = ',';
  for (const [part] of text.matchAll(/[{}()[\]]|[^{}()[\]]+/g)) {
    if (part === '{' || part === '(' || part === '[') depth++;
    else if (part === '}' || part === ')' || part === ']') depth--;
    else if (depth === 0) outer += part;
    if (depth < 0) break;
  }
  return captures(outer, /, ?(?:async )?([\w$]+)/g);
}

export function outline(runtime: Runtime, text: string): Outline {
  const code = text
    .replace(/^\ufeff/, '')
    .replace(/\r\n?/g, '\n')
    .replace(NOT_CODE[runtime], (match) => (/^(#|\/[/*])/.test(match) ? '' : '""'))
    .replace(/[ \t]+/g, ' ');
  return runtime === 'python' ? outlinePython(code) : outlineNode(code);
}
