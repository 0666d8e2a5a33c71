/** Finds the paths that a source file refers to. They are relative to the project, and need not exist. Pure. */
import { posix } from 'node:path';
import { hasLinks, linksIn } from '../../node/code/runtimes/static/page-links.ts';

const SCRIPT = /\.(?:[cm]?[jt]s|[jt]sx)$/;
const OTHER_CODE = /\.(?:py|go|rs)$/;
/** What only the developers of a project run. */
const AUXILIARY =
  /(?:^|\/)(?:\.|(?:node_modules|tests?|__tests__|specs?|e2e|testdata|fixtures|docs?|examples?|samples?|benchmarks?|scripts|tools)\/|test_|(?:conftest|setup|noxfile)\.py$|g(?:ulp|runt)file)|[._](?:test|spec)\.\w+$|\.config\.\w+$/i;
const COMMENT = /^[ \t]*(?:#|\/\/|\/?\*).*/gm;
const LITERAL = /["'`]([\w.@/ -]{1,255})["'`]/g;
const IMPORT = /(?:\bfrom|\bimport|\b(?:require|import)\()\s*["'](\.\.?\/[^"'\n]+)["']/g;
/** An indented import may be optional. */
const PYTHON_IMPORT = /^(?:lazy )?(?:import ([\w.]+)|from (\.*)([\w.]*) import (\w*))/gm;
const MODULE_ENDINGS = ['', '.js', '.mjs', '.cjs', '.ts', '.json', '/index.js', '/index.ts'];

export const isAuxiliary = (path: string): boolean => AUXILIARY.test(path);

export const mayRefer = (path: string): boolean =>
  (SCRIPT.test(path) || OTHER_CODE.test(path) || hasLinks(path)) && !isAuxiliary(path);

/** Returns the files that a word of a command may name, as a path or as a module such as `shop.wsgi:app`. */
export function filesOfWord(word: string): string[] {
  const module = word.replace(/:.*/, '').replaceAll('.', '/');
  return [...MODULE_ENDINGS.map((ending) => word + ending), `${module}.py`, `${module}/__init__.py`];
}

/** Each reference is a list of alternatives, of which the file needs one. */
export function referencesIn(path: string, text: string): string[][] {
  const directory = posix.dirname(path);
  // The directory that is served is not known, so a page may be at its top.
  if (hasLinks(path)) {
    const beside = linksIn(posix.basename(path), text).map((link) => posix.join(directory, link.path));
    return [...beside, ...linksIn(path, text).map((link) => link.path)].map((each) => [each]);
  }
  const code = text.replace(COMMENT, '');
  const near = (name: string): string[] => [posix.join(directory, name), posix.join('.', name)];
  const modules = SCRIPT.test(path)
    ? [...code.matchAll(IMPORT)].map(([, name = '']) =>
        MODULE_ENDINGS.map((ending) => posix.join(directory, name + ending)),
      )
    : [...code.matchAll(PYTHON_IMPORT)].flatMap(([, plain, dots = '', from = '', member]) => {
        const name = '../'.repeat(Math.max(dots.length - 1, 0)) + (plain ?? from).replaceAll('.', '/');
        const stems = member ? [name, posix.join(name, member)] : [name];
        return stems.map((stem) => [`${stem}.py`, `${stem}/__init__.py`].flatMap(near));
      });
  return [
    ...modules,
    ...[...code.matchAll(LITERAL)].map(([, name = '']) => near(name)),
    ...(/\bdotenv\b/.test(code) ? [near('.env')] : []),
  ];
}
