/** Recognizes a published npm package, which has the output of its build script but not the input. */
import { normalize } from 'node:path';
import { listOf, stringOf, type Table } from '../manifests/inputs.ts';
import type { Project } from './project.ts';
import { programsOf, scriptOf } from './scripts.ts';

const OUTPUTS = ['dist', 'build', 'lib'];
/** These fail without sources or a configuration file. */
const COMPILER = /^(?:tsc(?: -b| --build)?|(?:vite|nest|webpack) build|webpack|rollup -c|tsup|tsdown)$/;
/** A configuration may name sources inside a published directory. */
const CONFIGURATION = /^(?:\w+\.config(?:\.\w+)?|nest-cli\.json)$/;
const SOURCE = /\.(?:[cm]?[jt]sx?|vue|svelte|html)$|tsconfig[\w.]{0,32}\.json$/;

/** Whether the script `build` has nothing to compile. */
export function isPublished(project: Project, json: Table): boolean {
  const listed = listOf(json.files).map((each) => /^(?:\.?\/)?(\w+)/.exec(stringOf(each))?.[1]);
  const outputs = OUTPUTS.filter((name) => listed.includes(name) && project.hasDirectory(name));
  const isOutput = (path: string): boolean => outputs.includes(normalize(path).split('/', 1)[0] ?? '');
  const [words = []] = programsOf(json, 'npm run build').filter(
    ([name]) => name !== 'rm' && name !== 'rimraf',
  );
  return (
    outputs.length > 0 &&
    // Anything more may fetch the sources, name other ones, or ignore the failure.
    COMPILER.test(words.join(' ')) &&
    (json.tsup ?? json.tsdown) === undefined &&
    !scriptOf(json, 'prebuild') &&
    !/[|;]/.test(scriptOf(json, 'build')) &&
    project.files.paths.every((path) => !(SOURCE.test(path) || CONFIGURATION.test(path)) || isOutput(path))
  );
}

/** Returns the rest of a start script that begins with the build. */
export const startAfterBuild = (json: Table): string | undefined =>
  /^(?:npm|pnpm|yarn|bun)(?: run)? build ?&& ?(\S.{0,1023})$/.exec(scriptOf(json, 'start'))?.[1];
