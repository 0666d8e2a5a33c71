/** Recognizes a published npm package, which has the output of its build script but not the input. */
import { normalize } from 'node:path';
import { listOf, type Table } from '../manifests/inputs.ts';
import type { Project } from './project.ts';
import { programsOf, scriptOf } from './scripts.ts';

const OUTPUTS = ['dist', 'build', 'lib'];
/** These fail without sources or a configuration file. */
const COMPILERS = ['tsc', 'vite', 'tsup', 'tsdown', 'rollup', 'webpack', 'nest'];
const SOURCE = /\.(?:[cm]?[jt]sx?|vue|svelte|html)$|tsconfig[\w.]{0,32}\.json$/;

/** Whether the script `build` has nothing to compile. */
export function isPublished(project: Project, json: Table): boolean {
  const listed = listOf(json.files).map((each) => /^(?:\.?\/)?(\w+)/.exec(String(each))?.[1]);
  const outputs = OUTPUTS.filter((name) => listed.includes(name) && project.hasDirectory(name));
  const isOutput = (path: string): boolean => outputs.includes(normalize(path).split('/', 1)[0] ?? '');
  const [first] = programsOf(json, 'npm run build').filter(([name]) => name !== 'rm' && name !== 'rimraf');
  const [program = '', ...words] = first ?? [];
  return (
    outputs.length > 0 &&
    COMPILERS.includes(program) &&
    // Anything more may fetch the sources, name other ones, or ignore the failure.
    words.every((word) => ['build', '-b', '--build', '-c'].includes(word)) &&
    !scriptOf(json, 'prebuild') &&
    !/[|;]/.test(scriptOf(json, 'build')) &&
    project.files.paths.every((path) => !SOURCE.test(path) || isOutput(path))
  );
}

/** Returns the rest of a start script that begins with the build. */
export const startAfterBuild = (json: Table): string | undefined =>
  /^(?:npm|pnpm|yarn|bun)(?: run)? build ?&& ?(\S.{0,1023})$/.exec(scriptOf(json, 'start'))?.[1];
