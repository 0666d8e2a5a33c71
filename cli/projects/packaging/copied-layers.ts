/**
 * Layers for a cluster below feature level 5, whose nodes have no /opt and run no build commands. Their packages are
 * copied into the function's code, and their requirements join the function's.
 */
import { globSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseJson } from '../../../protocols/input/text.ts';
import { ProjectError } from '../reading/document.ts';
import type { Layer } from '../reading/plan.ts';
import { type ProjectTree, projectTree } from '../reading/project-tree.ts';
import { buildOf, stageLayer } from './layers.ts';
import { copyInto, writeGenerated } from './staging.ts';

const PYTHON_MANIFEST = 'requirements.txt';
const NODE_MANIFEST = 'package.json';
const LEFT_OUT = /^(?:requirements\.txt|pyproject\.toml|fsched\.json|lib\/python3[^/]*)$/;

/** The directories that Lambda's runtimes search under /opt, each with its destination in the bundle. */
const SEARCHED = [
  ['python/lib/python3*/site-packages', '.'],
  ['python', '.'],
  ['nodejs/node*/node_modules', 'node_modules'],
  ['nodejs/node_modules', 'node_modules'],
] as const;

/** Copies the layers into `staged`, which is a copy of the function's code. The function's own files stay. */
export async function copyLayers(
  layers: readonly Layer[],
  { root, staged, scratch }: Readonly<Record<'root' | 'staged' | 'scratch', string>>,
): Promise<void> {
  // On Lambda, a later layer replaces an earlier layer's files. Copying never overwrites, so copy in reverse order.
  for (const [index, layer] of [...layers.entries()].reverse()) {
    const { path, language } = buildOf(layer, root);
    const target = join(scratch, `layer-${index}`);
    const unpacked = join(scratch, 'archive');
    await stageLayer(layer, { path, subdirectory: language ?? '' }, { root, target, scratch: unpacked });
    rmSync(unpacked, { recursive: true, force: true });
    for (const [pattern, destination] of SEARCHED)
      for (const found of globSync(pattern, { cwd: target }).sort())
        copyInto(join(target, found), join(staged, destination), {
          keepsExisting: true,
          excludes: (each) => LEFT_OUT.test(each),
        });
    const sources = projectTree(resolve(root, path));
    if (language === 'python') declareRequirements(sources, staged, `.layer-${index}.txt`, layer);
    if (language === 'nodejs' && sources.has(NODE_MANIFEST)) declarePackages(sources, staged, layer);
  }
}

function declareRequirements(sources: ProjectTree, staged: string, name: string, { origin }: Layer): void {
  const requirements = sources.text(PYTHON_MANIFEST);
  if (requirements === null) return;
  const code = projectTree(staged);
  const own = code.text(PYTHON_MANIFEST);
  if (own === null && /^\s*dependencies\s*=/m.test(code.text('pyproject.toml') ?? ''))
    throw new ProjectError(
      `${origin}: its requirements cannot join a pyproject.toml; declare them there, or upgrade every node`,
    );
  writeGenerated(join(staged, name), requirements);
  writeGenerated(join(staged, PYTHON_MANIFEST), `${own ?? ''}\n-r ${name}\n`);
}

function declarePackages(sources: ProjectTree, staged: string, { origin }: Layer): void {
  const { dependencies = {} } = packageIn(sources, origin);
  const local = Object.keys(dependencies).find((name) =>
    /^(?:file:|link:|\.)/.test(dependencies[name] ?? ''),
  );
  if (local !== undefined)
    throw new ProjectError(
      `${origin}: the local package ${local} is not supported; install it into nodejs/node_modules, or upgrade every node`,
    );
  const own = packageIn(projectTree(staged), 'the function');
  const merged = { ...own, dependencies: { ...dependencies, ...own.dependencies } };
  writeGenerated(join(staged, NODE_MANIFEST), JSON.stringify(merged, null, 2));
}

function packageIn(tree: ProjectTree, owner: string): { dependencies?: Readonly<Record<string, string>> } {
  const json = parseJson(tree.text(NODE_MANIFEST) ?? '{}');
  if (!json.ok) throw new ProjectError(`the ${NODE_MANIFEST} of ${owner} ${json.error}`);
  return Object(json.value.value);
}
