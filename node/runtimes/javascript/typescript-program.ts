/**
 * Compiles one TypeScript file. Node's own type stripping rejects enums and keeps imports that name only types.
 * Sucrase handles both and preserves line numbers, so stacks need no source map.
 */
import { stripTypeScriptTypes } from 'node:module';
import { type Transform, transform } from 'sucrase';
import { isCommonJs } from './syntax.ts';

const NAMESPACE = /^[ \t]*(export +)?(namespace|module) +[\w$.]+\s*\{/m;

/** The result is CommonJS unless the file is declared a module, or uses `import.meta` or top-level `await`. */
export function compile(
  filePath: string,
  text: string,
  isModule: boolean,
): { format: 'module' | 'commonjs'; source: string } {
  // Sucrase would drop the code in a namespace.
  const input = NAMESPACE.test(text) ? stripTypeScriptTypes(text, { mode: 'transform' }) : text;
  const apply = (...transforms: Transform[]): string =>
    transform(input, {
      filePath,
      transforms,
      disableESTransforms: true,
      preserveDynamicImport: true,
      injectCreateRequireForImportRequire: true,
    }).code;
  if (!isModule) {
    const source = apply('typescript', 'imports');
    if (isCommonJs(source)) return { format: 'commonjs', source };
  }
  return { format: 'module', source: apply('typescript') };
}
