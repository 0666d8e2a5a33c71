/** Finds the projects in a bundle that a deployment neither builds nor installs. */

import type { FunctionConfig } from '../../../protocols/schema/function-config.ts';
import type { BundleFiles } from '../../code/bundle/types.ts';
import { neededScriptOf } from '../../code/plans/node.ts';
import { managerOf } from '../../code/plans/node-install.ts';
import { Project } from '../../code/plans/project.ts';
import type { Inspection } from './inspect-bundle.ts';

const COMMANDS = {
  Gemfile: 'bundle install',
  'go.mod': 'go build -o server',
  'Cargo.toml': 'cargo build --release',
  'pom.xml': 'mvn -B package',
} as const;

const PYTHON = /^(?:python[\d.]*|celery|rq|dramatiq|poetry|uv|pipenv) /;
const DECLARATIONS = [
  { runtime: 'node', file: 'package.json', program: /^(?:node|npm|npx|pnpm|yarn) / },
  ...['requirements.txt', 'pyproject.toml', 'Pipfile'].map((file) => ({
    runtime: 'python',
    file,
    program: PYTHON,
  })),
];

/**
 * Returns a warning for each such project, with the command to add.
 * @param used the dependency declaration that the deployment builds anyway
 */
export async function unusedBuilds(files: BundleFiles, used: string | undefined): Promise<string[]> {
  const warnings = Object.entries(COMMANDS)
    .filter(([file]) => file !== used && files.paths.includes(file))
    .map(([file, command]) => `${file} is not used: to build it on the cluster, add --build '${command}'`);
  const project = new Project(files);
  const json = await project.table('package.json');
  const script = neededScriptOf(project, json);
  if (script !== undefined)
    warnings.push(
      `the "${script}" script of package.json is not run: to run it on the cluster, add --build '${managerOf(project, json)} run ${script}'`,
    );
  return warnings;
}

/** Warns about workers in another language than the function's, because a function has one set of dependencies. */
export function foreignWorkers(
  files: BundleFiles,
  { scale = {}, processes = {} }: FunctionConfig,
  { handler, declared }: Inspection,
): string[] {
  const own = declared?.runtime ?? handler?.language;
  return Object.entries(processes).flatMap(([type, command]) => {
    const other = DECLARATIONS.find(
      ({ runtime, file, program }) => runtime !== own && program.test(command) && files.paths.includes(file),
    );
    return own === undefined || other === undefined || !scale[type]
      ? []
      : `${other.file} is not installed for "${type}", because the function runs on ${own}: deploy that worker as a function of its own`;
  });
}
