/** Reads a project from the disk, and asks for the values that it lacks. */
import { type Dirent, existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { orNull } from '../../../node/base/lib/or-null.ts';
import { isMisnamed, renameAdvice } from '../../../node/code/bundle/misnamed.ts';
import { messageOf } from '../../exit-codes.ts';
import type { ProjectFiles } from '../packaging/bundles.ts';
import { type ProjectReading, readProject } from '../read-project.ts';
import { NotAFile, ProjectError } from '../reading/document.ts';
import { selectedBy } from '../reading/patterns.ts';
import { projectTree } from '../reading/project-tree.ts';
import type { Finding, Inputs } from '../reading/reading.ts';
import { YAML_LIMITS } from '../reading/yaml.ts';
import { SAM_CONFIG_FILES } from '../sam/samconfig.ts';
import { prompt } from './questions.ts';

export interface LoadOptions
  extends Pick<
    Inputs,
    'answers' | 'overridden' | 'amend' | 'runtime' | 'name' | 'stage' | 'region' | 'rejected' | 'deployed'
  > {
  readonly asks: boolean;
}

/** Loads a project file, and asks the user for missing values. Throws `ProjectError` if it cannot be deployed. */
export async function loadProject(
  path: string,
  options: LoadOptions,
): Promise<ProjectReading & ProjectFiles & Pick<Inputs, 'answers'>> {
  const { asks, ...given } = options;
  if (readFile(path) === null) throw new ProjectError(`there is no file ${path}`);
  const root = realpathSync(dirname(path));
  const file = basename(path);
  const answers = new Map(given.answers);
  // `sam build` writes its template to .aws-sam/build, and its settings stay in the project's directory.
  const home = root.replace(/\/\.aws-sam\/build$/, '');
  const read = (name: string, maxBytes?: number) =>
    readFile(resolve(name.startsWith('samconfig.') ? home : root, name), maxBytes);
  const { has, isElf } = projectTree(root);
  const inputs = {
    ...given,
    file,
    directoryName: basename(home),
    read,
    has,
    isElf,
    matches: fileSearch(root),
    environment: process.env,
    answers,
  };
  for (;;) {
    const reading = readProject(inputs);
    const [question] = reading.questions;
    const findings = [...reading.findings, ...misnamedConfig(home)];
    if (question === undefined || !asks) return { ...reading, findings, root, file, answers };
    answers.set(question.key, await prompt(question));
  }
}

function misnamedConfig(directory: string): Finding[] {
  const [wanted] = SAM_CONFIG_FILES;
  if (SAM_CONFIG_FILES.some((name) => existsSync(join(directory, name)))) return [];
  return (orNull(() => readdirSync(directory)) ?? [])
    .filter((name) => isMisnamed(name, wanted))
    .map((path) => ({ path, effect: `it is not read; ${renameAdvice(path, wanted)}`, warning: true }));
}

function readFile(path: string, maxBytes: number = YAML_LIMITS.bytes): Uint8Array | null {
  try {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return null;
    if (!stats.isFile()) throw new NotAFile(`cannot read ${path}: it is not a regular file`);
    if (stats.size > maxBytes) throw new Error(`it is larger than ${maxBytes / 1024 ** 2} MiB`);
    return readFileSync(path);
  } catch (cause) {
    if (cause instanceof NotAFile) throw cause;
    throw new ProjectError(`cannot read ${path}: ${messageOf(cause)}`, { cause });
  }
}

/** Returns a test of whether a glob matches a file under a directory of `root`. It remembers what it has read. */
function fileSearch(root: string): (directory: string, glob: string) => boolean {
  const listings = new Map<string, readonly Dirent[]>();
  const results = new Map<string, boolean>();
  const search = (directory: string, glob: string): boolean => {
    const selects = selectedBy([glob]);
    const maxDepth = glob.includes('**') ? Infinity : glob.split('/').length;
    /** @param entered the real paths of the directories above `parent`, to which a link may lead back */
    const visit = (parent: string, entered: readonly string[]): boolean => {
      const real = orNull(() => realpathSync.native(resolve(root, directory, parent)));
      if (real === null || entered.includes(real) || entered.length >= maxDepth) return false;
      const entries = listings.get(real) ?? orNull(() => readdirSync(real, { withFileTypes: true })) ?? [];
      listings.set(real, entries);
      return entries.some((entry) => {
        const path = join(parent, entry.name);
        const target = entry.isSymbolicLink() ? orNull(() => statSync(join(real, entry.name))) : entry;
        return target?.isDirectory() ? selects(path, true) && visit(path, [...entered, real]) : selects(path);
      });
    };
    return visit(/^(?:\.\.?\/)+/.exec(glob)?.[0] ?? '.', []);
  };
  return (directory, glob) => {
    const key = JSON.stringify([directory, glob]);
    const result = results.get(key) ?? search(directory, glob);
    results.set(key, result);
    return result;
  };
}
