/** Compiles one file with the TypeScript compiler, without checking types. */

import { readFileSync } from 'node:fs';
import { extname } from 'node:path';
import ts from 'typescript6';
import { definesFields } from './tsconfig.ts';
import type { SourceFile } from './typescript-options.ts';

export type Format = 'commonjs' | 'module';

/** The options from the function's tsconfig.json that are applied, because they change what the emitted code does. */
const HONOURED = [
  'experimentalDecorators',
  'emitDecoratorMetadata',
  'verbatimModuleSyntax',
  'strict',
  'strictNullChecks',
  'jsx',
  'jsxFactory',
  'jsxFragmentFactory',
  'jsxImportSource',
];

/** Decorator metadata needs to recognize arrays and functions. Other global types are looked up at run time. */
const LIBRARY_PATH = '/lib.d.ts';
const LIBRARY = 'Boolean Function IArguments Number Object RegExp String Array<T> ReadonlyArray<T>'
  .split(' ')
  .map((name) => `interface ${name} {}`)
  .join('\n');

const parsed = new Map<string, ts.SourceFile>();
/**
 * The last `ts.Program` for each set of options. The next file to compile is usually an import that the program has
 * already parsed.
 */
const programs = new Map<string, ts.Program>();

function optionsFor({ options }: SourceFile, format: Format): ts.CompilerOptions {
  const json = Object.fromEntries(HONOURED.map((name) => [name, options[name]]));
  const own = ts.convertCompilerOptionsFromJson(json, '/').options;
  const keepsJsx = [undefined, ts.JsxEmit.Preserve, ts.JsxEmit.ReactNative].includes(own.jsx);
  return {
    ...own,
    ...(keepsJsx && { jsx: ts.JsxEmit.React }),
    strict: own.strict ?? false,
    // The newest target that still lowers decorators, which Node does not implement.
    target: ts.ScriptTarget.ES2024,
    useDefineForClassFields: definesFields(options),
    esModuleInterop: options.esModuleInterop ?? true,
    // Unlike CommonJS and ESNext, Node16 preserves `import()` and supports `import x = require()` in an ES module.
    module: ts.ModuleKind.Node16,
    // Decorator metadata needs the imported files, because it depends on whether an imported name is a class, an enum
    // or only a type.
    isolatedModules: !own.emitDecoratorMetadata,
    noResolve: !own.emitDecoratorMetadata,
    preserveConstEnums: true,
    noCheck: true,
    types: [],
    inlineSourceMap: true,
    suppressOutputPathCheck: true,
    format,
  };
}

function createProgram(file: SourceFile, format: Format, options: ts.CompilerOptions): ts.Program {
  const impliedNodeFormat = format === 'module' ? ts.ModuleKind.ESNext : ts.ModuleKind.CommonJS;
  const key = JSON.stringify(options);
  return ts.createProgram([file.path], options, {
    getSourceFile(path, settings) {
      const text =
        path === file.path ? file.text : path === LIBRARY_PATH ? LIBRARY : readFileSync(path, 'utf8');
      const known = parsed.get(key + path);
      if (known?.text === text) return known;
      const source = ts.createSourceFile(path, text, {
        ...(settings as ts.CreateSourceFileOptions),
        impliedNodeFormat,
      });
      parsed.set(key + path, source);
      return source;
    },
    resolveModuleNameLiterals: (literals, parent) =>
      literals.map(({ text }) => {
        const path = options.noResolve ? false : file.resolve(text, parent);
        const isSource = typeof path === 'string' && /\.[cm]?tsx?$/.test(path);
        return {
          resolvedModule: isSource ? { resolvedFileName: path, extension: extname(path) } : undefined,
        };
      }),
    getDefaultLibFileName: () => LIBRARY_PATH,
    getCurrentDirectory: () => '/',
    getCanonicalFileName: (path) => path,
    useCaseSensitiveFileNames: () => true,
    getNewLine: () => '\n',
    fileExists: () => false,
    readFile: () => undefined,
    writeFile() {},
  });
}

function emitOnce(file: SourceFile, format: Format): string {
  const options = optionsFor(file, format);
  const key = JSON.stringify(options);
  const last = programs.get(key);
  const program =
    last?.getSourceFile(file.path)?.text === file.text ? last : createProgram(file, format, options);
  programs.set(key, program);
  const source = program.getSourceFile(file.path);
  const [problem] = program.getSyntacticDiagnostics(source);
  if (problem !== undefined) {
    const { line, character } = problem.file.getLineAndCharacterOfPosition(problem.start);
    const message = ts.flattenDiagnosticMessageText(problem.messageText, ' ');
    throw new SyntaxError(`${file.path}:${line + 1}:${character + 1}: ${message}`);
  }
  let output = '';
  program.emit(source, (_, text) => {
    output = text;
  });
  return output;
}

/**
 * The compiler assumes that a name imported from an untyped package is a class, and would load the package for
 * decorator metadata. This function marks such an import as `type` if no code uses the name and the package is not
 * installed, as is usual for `aws-lambda`.
 */
function withoutTypePackages(file: SourceFile, format: Format): string {
  const missing = ts
    .preProcessFile(file.text)
    .importedFiles.filter(({ fileName }) => file.resolve(fileName, file.path) === false);
  if (missing.length === 0) return file.text;
  const plain = emitOnce({ ...file, options: { ...file.options, emitDecoratorMetadata: false } }, format);
  const used = ts.preProcessFile(plain, true, true).importedFiles.map(({ fileName }) => fileName);
  const unused = missing.map(({ fileName }) => fileName).filter((name) => !used.includes(name));
  return file.text.replace(
    /\bimport\s*([{*][^'";]*?from\s*['"]([^'"]+)['"])/g,
    (whole, rest: string, name: string) =>
      unused.includes(name) ? `import type ${rest.replace(/(?<=[{,]\s*)type\s+(?=[\w$])/g, '')}` : whole,
  );
}

/** @throws SyntaxError */
export function emit(file: SourceFile, format: Format): string {
  const text = file.options.emitDecoratorMetadata ? withoutTypePackages(file, format) : file.text;
  return emitOnce({ ...file, text }, format);
}
