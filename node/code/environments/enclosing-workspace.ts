/**
 * Detects that a directory to deploy belongs to a workspace whose root is not uploaded. Only the client can detect
 * this. To the cluster, a dependency on a sibling package would look like a registry package of the same name.
 */
import { existsSync, globSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { parse as parseToml } from 'smol-toml';
import { parse as parseYaml } from 'yaml';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { orNull } from '../../base/lib/or-null.ts';
import { decodeText } from '../bundle/text.ts';
import { listOf, type Table, tableAt } from '../manifests/inputs.ts';
import { memberTest } from '../manifests/members.ts';
import { workspacePatterns } from '../manifests/python/sources.ts';
import { normalizeName, parseRequirement } from '../manifests/python/specifiers.ts';
import { dependenciesOf } from './npm/package-json.ts';
import { PNPM_WORKSPACE } from './npm/project.ts';

/**
 * Parses a manifest, treating an unreadable file as empty. If the file is in the bundle, the cluster reports the
 * error.
 */
const read = (directory: string, name: string, parse: (text: string) => unknown): Table =>
  tableAt(orNull(() => parse(decodeText(readFileSync(join(directory, name))))));
const packageIn = (directory: string): Table => read(directory, 'package.json', JSON.parse);
const pyprojectIn = (directory: string): Table => read(directory, 'pyproject.toml', parseToml);

const KINDS = [
  {
    patterns(root: string): unknown[] {
      const { workspaces } = packageIn(root);
      return listOf(
        read(root, PNPM_WORKSPACE, parseYaml).packages ?? tableAt(workspaces).packages ?? workspaces,
      );
    },
    name: (directory: string): unknown => packageIn(directory).name,
    needs: (directory: string): string[] =>
      dependenciesOf(packageIn(directory)).flatMap(([name, spec]) =>
        /^(?:npm|file):/.test(spec) || existsSync(join(directory, 'node_modules', name)) ? [] : name,
      ),
  },
  {
    patterns: (root: string): unknown[] => workspacePatterns(pyprojectIn(root)),
    name: (directory: string): unknown =>
      normalizeName(String(tableAt(pyprojectIn(directory), 'project').name)),
    needs: (directory: string): string[] =>
      existsSync(join(directory, 'requirements.txt'))
        ? []
        : listOf(tableAt(pyprojectIn(directory), 'project').dependencies).flatMap(
            (line) => parseRequirement(String(line).trim())?.name ?? [],
          ),
  },
];

/** Fails if the directory depends on another member of its workspace. Otherwise returns a warning, or null. */
export function checkEnclosingWorkspace(path: string): Outcome<string | null, string> {
  const directory = realpathSync(path);
  for (const { patterns: patternsIn, name: nameOf, needs } of KINDS) {
    const needed = needs(directory);
    for (let root = dirname(directory); needed.length > 0 && root !== dirname(root); root = dirname(root)) {
      const patterns = patternsIn(root).map(String);
      const isMember = orNull(() => memberTest(root, patterns));
      if (!isMember?.(relative(root, directory))) continue;
      const members = globSync(
        patterns.filter((pattern) => !pattern.startsWith('!')),
        { cwd: root, exclude: ['**/node_modules/**'] },
      );
      const sibling = members
        .filter(isMember)
        .map((member) => String(nameOf(join(root, member))))
        .find((name) => needed.includes(name));
      const remedy = `deploy ${root} with --handler ${relative(root, directory)}/FILE:FUNCTION`;
      return sibling === undefined
        ? succeed(
            `the lock file and settings of the workspace around ${path} are not uploaded; to use them, ${remedy}`,
          )
        : fail(`${path} depends on the workspace member ${sibling}, which would not be uploaded: ${remedy}`);
    }
  }
  return succeed(null);
}
