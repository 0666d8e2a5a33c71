/**
 * Compiles one TypeScript file. The TypeScript compiler takes several times as long to load as Sucrase, so it is used
 * only where the result depends on more than erasing types. Sucrase preserves line numbers and needs no source map.
 */

import { join } from 'node:path';
import { type Transform, transform } from 'sucrase';
import { isCommonJs } from './syntax.ts';
import type * as Compiler from './tsc-program.ts';
import { definesFields } from './tsconfig.ts';
import type { SourceFile } from './typescript-options.ts';

export interface Output {
  readonly format: Compiler.Format;
  readonly source: string;
  readonly hasSourceMap: boolean;
}

/** Syntax that needs the TypeScript compiler. A false match only costs time. */
const NOT_ERASABLE = [
  /\b(?:namespace|module)\s+[\w$.]+\s*\{/,
  /\b(?:using|accessor)\s+[\w$#]+\s*[=:;!?]/,
  // A decorator, as opposed to a scoped package, an address or a tag in a documentation comment.
  /(?<![\w$'"`/]|^[ \t]*(?:\/\*)?\*[ \t]*|\/\/[ \t]*)@[\p{ID_Start}_$(]/mu,
];

/**
 * Whether `import * as app` is followed by `app()`. Such a call works only without `esModuleInterop`, which was off by
 * default before TypeScript 6.
 */
function callsNamespace(text: string): boolean {
  return Array.from(text.matchAll(/\bimport\s*\*\s*as\s+(\w+)/g)).some(([, name]) =>
    new RegExp(`(?<![\\w$.])${name}\\(`).test(text),
  );
}

export function needsCompiler({ path, text, options }: Omit<SourceFile, 'resolve'>): boolean {
  return (
    path.endsWith('.tsx') ||
    options.esModuleInterop === false ||
    (!definesFields(options) && /\bclass\b/.test(text)) ||
    NOT_ERASABLE.some((pattern) => pattern.test(text))
  );
}

function erase({ path, text, options }: SourceFile, format: Compiler.Format): string {
  const transforms: Transform[] = format === 'module' ? ['typescript'] : ['typescript', 'imports'];
  return transform(text, {
    filePath: path,
    transforms,
    disableESTransforms: true,
    preserveDynamicImport: true,
    injectCreateRequireForImportRequire: true,
    keepUnusedImports: options.verbatimModuleSyntax === true,
  }).code;
}

/** The result is CommonJS unless the file is declared an ES module, or uses `import.meta` or top-level `await`. */
export function compile(given: SourceFile, isModule: boolean): Output {
  const lacksInterop = given.options.esModuleInterop === undefined && callsNamespace(given.text);
  const file = lacksInterop ? { ...given, options: { ...given.options, esModuleInterop: false } } : given;
  const hasSourceMap = needsCompiler(file);
  const emit: typeof Compiler.emit = hasSourceMap ? require(join(__dirname, 'tsc-program.cjs')).emit : erase;
  if (!isModule) {
    const source = emit(file, 'commonjs');
    if (isCommonJs(source)) return { format: 'commonjs', source, hasSourceMap };
  }
  return { format: 'module', source: emit(file, 'module'), hasSourceMap };
}
