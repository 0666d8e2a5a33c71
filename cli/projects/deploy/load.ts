/** Reads a project from the disk, and asks for the values that it lacks. */
import { readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { messageOf } from '../../exit-codes.ts';
import type { ProjectFiles } from '../packaging/bundles.ts';
import { type ProjectReading, readProject } from '../read-project.ts';
import { ProjectError } from '../reading/document.ts';
import { fileSearch } from '../reading/file-search.ts';
import { projectTree } from '../reading/project-tree.ts';
import type { Inputs } from '../reading/reading.ts';
import { YAML_LIMITS } from '../reading/yaml.ts';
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
    if (question === undefined || !asks) return { ...reading, root, file, answers };
    answers.set(question.key, await prompt(question));
  }
}

function readFile(path: string, maxBytes: number = YAML_LIMITS.bytes): Uint8Array | null {
  try {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return null;
    if (!stats.isFile()) throw new Error('it is not a regular file');
    if (stats.size > maxBytes) throw new Error(`it is larger than ${maxBytes / 1024 ** 2} MiB`);
    return readFileSync(path);
  } catch (cause) {
    throw new ProjectError(`cannot read ${path}: ${messageOf(cause)}`, { cause });
  }
}
