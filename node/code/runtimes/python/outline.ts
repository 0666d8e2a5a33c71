/**
 * Lists the top-level names of a Python file. The text is untrusted, so every regular expression must follow the rules
 * in `source-outline.ts`.
 */
import { captures, codeOf, type Outline, QUOTED } from '../source-outline.ts';

const NOT_CODE = new RegExp(String.raw`#.*|("""|''')(?:\\[^]|(?!\1)[^\\])*\1?|${QUOTED}`, 'g');

/** Returns the modules that a file imports, each with its leading dots and without its submodules. */
export function importsOf(text: string): Set<string> {
  const code = codeOf(text, NOT_CODE);
  const names = [
    ...captures(code, /(?:^|[;:])[ \t]{0,200}(?:lazy )?from ([\w.]{1,255})[ \t]{0,4}import\b/gm),
    ...captures(code, /(?:^|[;:])[ \t]{0,200}(?:lazy )?import ([\w., \t]{1,1000})/gm).flatMap((list) =>
      list.split(','),
    ),
  ];
  return new Set(names.flatMap((name) => /^\.*\w*/.exec(name.trim())?.[0] || []));
}

export function outlinePython(text: string): Outline {
  const code = codeOf(text, NOT_CODE);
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
