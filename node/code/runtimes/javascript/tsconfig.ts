/** The parts of tsconfig.json that affect how a file runs. Nothing here needs the compiler, which is slow to load. */
import { dirname, join } from 'node:path';
import stripJsonComments from 'strip-json-comments';

/** Names and values are as in the `compilerOptions` of tsconfig.json. */
export interface CompilerOptions {
  readonly target?: string;
  readonly useDefineForClassFields?: boolean;
  readonly emitDecoratorMetadata?: boolean;
  readonly esModuleInterop?: boolean;
  readonly verbatimModuleSyntax?: boolean;
  readonly jsx?: string;
  /** Merging a chain of tsconfig files makes this path absolute, like `pathsBase`. */
  readonly baseUrl?: string;
  readonly paths?: Readonly<Record<string, readonly string[]>>;
  /** The directory of the file that set `paths`. */
  readonly pathsBase?: string;
  readonly [name: string]: unknown;
}

export interface Tsconfig {
  readonly bases: readonly string[];
  readonly options: CompilerOptions;
  /** The referenced projects, if this tsconfig.json compiles nothing itself, as in Vite and Nx. */
  readonly delegates: readonly string[];
}

/** @throws SyntaxError */
export function parseTsconfig(text: string): Tsconfig {
  const json = JSON.parse(stripJsonComments(text.trim(), { trailingCommas: true }).trim() || '{}') ?? {};
  const strings = (values: unknown[]): string[] => values.filter((value) => typeof value === 'string');
  const isEmpty = json.files?.length === 0 && !json.include?.length;
  return {
    bases: strings([json.extends].flat()),
    options: { ...json.compilerOptions },
    delegates: isEmpty ? strings([json.references].flat().map((project) => project?.path)) : [],
  };
}

/** The files that a path in `extends` or `references` can mean, in order. */
export const configFilesAt = (path: string): string[] => [path, `${path}.json`, join(path, 'tsconfig.json')];

/**
 * Merges the options of the tsconfig file at `path` over the inherited options. `leaf` is the last file of the
 * `extends` chain.
 */
export function mergeOptions(
  inherited: CompilerOptions,
  own: CompilerOptions,
  path: string,
  leaf: string,
): CompilerOptions {
  const expand = (text: string): string => text.replace(/^\$\{configDir\}/, () => dirname(leaf));
  const absolute = (text: string): string => (text.startsWith('/') ? text : join(dirname(path), text));
  const paths = Object.entries(own.paths ?? {}).map(([pattern, targets]) => [
    pattern,
    [targets].flat().map(String).map(expand),
  ]);
  return {
    ...inherited,
    ...own,
    ...(typeof own.baseUrl === 'string' && { baseUrl: absolute(expand(own.baseUrl)) }),
    ...(own.paths && { paths: Object.fromEntries(paths), pathsBase: dirname(path) }),
  };
}

/**
 * Returns the paths that `paths` and `baseUrl` map a bare import to, in lookup order. An exact pattern wins, and then
 * the longest prefix.
 */
export function aliasTargets(options: CompilerOptions, specifier: string): string[] {
  const { paths = {}, baseUrl, pathsBase = '' } = options;
  const [match] = Object.entries(paths)
    .flatMap(([pattern, targets]) => {
      const [prefix = '', suffix] = pattern.split('*');
      if (suffix === undefined) return pattern === specifier ? [{ rank: Infinity, star: '', targets }] : [];
      const rest = specifier.slice(prefix.length);
      return specifier.startsWith(prefix) && rest.endsWith(suffix)
        ? [{ rank: prefix.length, star: rest.slice(0, rest.length - suffix.length), targets }]
        : [];
    })
    .sort((a, b) => b.rank - a.rank);
  const mapped = (match?.targets ?? [])
    // Skip targets that only tell the compiler where a package's types are.
    .filter((target) => !/\.d\.[cm]?ts$|(?:^|\/)node_modules\//.test(target))
    .map((target) => target.replace('*', () => match?.star ?? ''))
    .map((target) => (target.startsWith('/') ? target : join(baseUrl ?? pathsBase, target)));
  return baseUrl ? [...mapped, join(baseUrl, specifier)] : mapped;
}

/** Whether a field without an initializer is set to undefined, which erases what a base class has assigned. */
export const definesFields = ({ useDefineForClassFields, target }: CompilerOptions): boolean =>
  useDefineForClassFields ?? !/^es(?:[356]|201\d|202[01])$/i.test(target ?? '');
