/** Which packages a Python project declares, as the dependency build reads them. */
import { basename, dirname, join } from 'node:path';
import { orNull } from '../../base/lib/or-null.ts';
import { shellQuoted } from '../../base/lib/shell-quote.ts';
import { BuildInputs, DependencyError, listOf, type Table, tableAt } from '../manifests/inputs.ts';
import { packagesOf, readProject } from '../manifests/python/declaration.ts';
import { fromPipenv } from '../manifests/python/formats/pipenv.ts';
import { fromPoetry } from '../manifests/python/formats/poetry.ts';
import { normalizeName, parseRequirement } from '../manifests/python/specifiers.ts';
import type { Finding } from './finding.ts';
import type { Project } from './project.ts';

export interface Packages {
  /** The normalized names of the packages that the dependency build installs. */
  readonly installed: ReadonlySet<string>;
  /** By name, the arguments for pip of the packages in extras and groups, which that build leaves out. */
  readonly optional: ReadonlyMap<string, string>;
}

const MAX_LOCAL_PACKAGES = 8;
/** The requirements that bring uvicorn with them. */
const WITH_UVICORN = /^(?:fastapi\[.{0,64}\b(?:standard|all)|python-fasthtml)/;
const OTHER_SYSTEM = /(?:sys_platform|platform_system|os_name) ?== ?["'](?:win32|windows|nt|darwin)["']/i;
const PLAIN_REQUIREMENT = /^[\w.,*<>=!~[\]-]{1,128}$/;

const wordsIn = (extras: string): string[] => (extras.match(/[\w.-]+/g) ?? []).map(normalizeName);
const linesOf = (lists: readonly unknown[]): string[] =>
  lists.flatMap(listOf).flatMap((each) => (typeof each === 'string' ? each.replace(/\s+/g, ' ').trim() : []));

/** An extra is taken to install the package of its name, as in `channels[daphne]`. */
function namesIn(line: string): string[] {
  const requirement = parseRequirement(line);
  if (requirement === null) {
    const location = /[#&]egg=([\w.-]+)/.exec(line)?.[1] ?? basename(line);
    return [normalizeName(location.split(/-\d|[.@[ ]/, 1).join())];
  }
  const { name, extras, marker } = requirement;
  if (OTHER_SYSTEM.test(marker) && !/\bor\b/.test(marker)) return [];
  return [name, ...wordsIn(extras), ...(WITH_UVICORN.test(name + extras) ? ['uvicorn'] : [])];
}

/** The requirements of a package in the bundle, such as `.[production]`. */
async function ofLocalPackage(project: Project, directory: string, line: string): Promise<string[]> {
  const [, path = '', extras = ''] = /^([^[ ]*)(\[[^\]]*)?/.exec(line) ?? [];
  const file = await project.table(join(directory, path, 'pyproject.toml'));
  const own = tableAt(file, 'project');
  const wanted = new Set(wordsIn(extras));
  const chosen = Object.entries({
    ...tableAt(file, 'tool', 'poetry', 'extras'),
    ...tableAt(own, 'optional-dependencies'),
  }).flatMap(([name, lines]) => (wanted.has(normalizeName(name)) ? lines : []));
  return linesOf([own.dependencies, chosen, orNull(() => fromPoetry('', file, true).dependencies)]);
}

function optionalLines(pyproject: Table, pipfile: Table): string[] {
  const poetry = tableAt(pyproject, 'tool', 'poetry');
  const groups = Object.values(tableAt(poetry, 'group')).map((group) => tableAt(group).dependencies);
  return linesOf([
    ...Object.values(tableAt(pyproject, 'dependency-groups')),
    ...Object.values(tableAt(pyproject, 'tool', 'pdm', 'dev-dependencies')),
    tableAt(pyproject, 'tool', 'uv')['dev-dependencies'],
    orNull(() => fromPipenv('', tableAt(pipfile, 'dev-packages'), []).dependencies),
    ...[poetry['dev-dependencies'], ...groups, poetry.dependencies].map((dependencies) =>
      orNull(() => fromPoetry('', { tool: { poetry: { dependencies } } }, true).dependencies),
    ),
    ...Object.values(tableAt(pyproject, 'project', 'optional-dependencies')),
  ]);
}

/** Reads the declaration that applies to `entry`. An invalid one is empty, because the deployment then reports it. */
export async function readPackages(project: Project, entry: string): Promise<Packages> {
  const declared = await readProject(new BuildInputs(project.files), entry).catch((error) => {
    if (error instanceof DependencyError) return null;
    throw error;
  });
  const directory = dirname(declared?.source ?? '.');
  let lines = linesOf(declared === null ? [] : packagesOf(declared));
  for (const line of lines.filter((each) => each.startsWith('./')).slice(0, MAX_LOCAL_PACKAGES))
    lines = lines.concat(await ofLocalPackage(project, directory, line));
  const pyproject = await project.table(join(directory, 'pyproject.toml'));
  const optional = new Map<string, string>();
  for (const line of optionalLines(pyproject, await project.table(join(directory, 'Pipfile')))) {
    const { name = '', extras = '', specifier = '' } = parseRequirement(line) ?? {};
    const argument = (name + extras + specifier).replace(/[ ()]/g, '');
    optional.set(name, PLAIN_REQUIREMENT.test(argument) ? argument : name);
  }
  return { installed: new Set(lines.flatMap(namesIn)), optional };
}

/** The build that adds a package, unless it is installed. */
export function installOf(
  { installed, optional }: Packages,
  name: string,
  file: string,
): Pick<Finding, 'build'> {
  if (installed.has(name)) return {};
  const reason = optional.has(name) ? 'is only in an extra or a group' : 'is not declared';
  const command = `pip install ${shellQuoted(optional.get(name) ?? name)}`;
  return { build: { command, source: `${file}, for which ${name} ${reason}` } };
}
