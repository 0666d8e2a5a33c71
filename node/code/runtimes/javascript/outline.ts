/**
 * Lists the exports of a JavaScript or TypeScript file. The text is untrusted, so every regular expression must follow
 * the rules in `source-outline.ts`.
 */
import { captures, codeOf, type Outline, QUOTED } from '../source-outline.ts';

const REGEX = String.raw`(?<=(?:[(,=:[!&|?;]|=>|return) ?)/(?:\\.|\[(?:\\.|[^\]\\\n])*\]?|[^/\\\n[])*/?`;
const NOT_CODE = new RegExp(
  String.raw`^#!.*|//.*|/\*[^]*?(?:\*/|$)|\x60(?:\\[^]|[^\x60\\])*\x60?|${QUOTED}|${REGEX}`,
  'g',
);

/** The names that lists such as `a, b as c` bind. */
const listedNames = (lists: readonly string[]): string[] =>
  lists.flatMap((list) => list.split(',')).map((item) => item.trim().split(/\s/).at(-1) ?? '');

export function outlineNode(text: string): Outline {
  const code = codeOf(text, NOT_CODE);
  const flat = code.replace(/\s+/g, ' ');
  // The pattern's second alternative matches how esbuild writes the exports of a CommonJS bundle.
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

/** Returns the keys of an object literal. `text` starts just after the literal's opening brace. */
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
