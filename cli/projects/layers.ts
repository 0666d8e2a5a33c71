/** Copies layers into a function's code, where its imports find them. The function's own files take precedence. */
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { readJson, readText } from '../../protocols/input/text.ts';
import { ProjectError } from './document.ts';
import type { Layer } from './plan.ts';
import type { Finding } from './reading.ts';

const PYTHON_MANIFEST = 'requirements.txt';
const NODE_MANIFEST = 'package.json';
/**
 * The modification time of generated files. It is fixed, because otherwise each deploy would create a new function
 * version.
 */
const GENERATED_AT = new Date('2000-01-01T00:00:00Z');

/** The directories that Lambda's runtimes search under /opt, each with its destination in the bundle. */
const SEARCHED = [
  ['python/lib/python3*/site-packages', '.'],
  ['python', '.'],
  ['nodejs/node*/node_modules', 'node_modules'],
  ['nodejs/node_modules', 'node_modules'],
] as const;

/** Writes a generated file. An existing symbolic link at `path` is replaced instead of followed. */
export function writeGenerated(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  rmSync(path, { force: true });
  writeFileSync(path, text);
  utimesSync(path, GENERATED_AT, GENERATED_AT);
}

/** Reports the parts of a layer that cannot go into a bundle. @throws ProjectError if it is not a directory */
export function inspectLayer({ path, origin, isSource }: Layer, root: string): Finding {
  const directory = resolve(root, path);
  if (!statSync(directory, { throwIfNoEntry: false })?.isDirectory())
    throw new ProjectError(`${origin}: ${path} is not a directory; build or unpack the layer first`);
  const others = isSource
    ? []
    : readdirSync(directory).filter((name) => !/^(?:python|nodejs|\..*)$/.test(name));
  const rest = others.length === 0 ? '' : `; left out: ${others.join(', ')}`;
  return {
    path: `${origin} (/opt)`,
    effect: `packages are importable by name, but paths under /opt do not exist${rest}`,
  };
}

/** Copies the layers into `staged`, which is a copy of the function's code. */
export function addLayers(layers: readonly Layer[], root: string, staged: string): void {
  // On Lambda, a later layer replaces an earlier layer's files. Copying never overwrites, so copy in reverse order.
  for (const [index, layer] of [...layers.entries()].reverse()) {
    const directory = resolve(root, layer.path);
    const packages = [directory, join(directory, 'nodejs')]
      .map((each) => join(each, NODE_MANIFEST))
      .find(existsSync);
    if (layer.isSource && packages !== undefined) {
      declarePackages(packages, staged, layer);
    } else if (layer.isSource) {
      copyMissing(directory, staged);
      declareRequirements(directory, staged, `.layer-${index}`);
    } else {
      for (const [pattern, target] of SEARCHED)
        for (const found of globSync(pattern, { cwd: directory }).sort())
          copyMissing(join(directory, found), join(staged, target));
    }
  }
}

function copyMissing(source: string, target: string): void {
  const isLeftOut = (path: string): boolean =>
    (dirname(path) === source &&
      /^(?:requirements\.txt|pyproject\.toml|fsched\.json)$/.test(basename(path))) ||
    /\/python\/lib\/python3[^/]*$/.test(path);
  cpSync(source, target, {
    recursive: true,
    force: false,
    dereference: true,
    preserveTimestamps: true,
    filter: (path) => !isLeftOut(path),
  });
}

/** Adds a layer's Python requirements to the function's, so that one build installs both. */
function declareRequirements(layer: string, staged: string, name: string): void {
  const requirements = textAt(join(layer, PYTHON_MANIFEST));
  if (requirements === null) return;
  const own = textAt(join(staged, PYTHON_MANIFEST));
  if (own === null && /^\s*dependencies\s*=/m.test(textAt(join(staged, 'pyproject.toml')) ?? ''))
    throw new ProjectError(
      `the requirements of the layer ${layer} cannot join a pyproject.toml; declare them there`,
    );
  writeGenerated(join(staged, `${name}.txt`), requirements);
  writeGenerated(join(staged, PYTHON_MANIFEST), `${own ?? ''}\n-r ${name}.txt\n`);
}

function declarePackages(manifest: string, staged: string, { origin }: Layer): void {
  const { dependencies = {} } = packageAt(manifest);
  const local = Object.keys(dependencies).find((name) =>
    /^(?:file:|link:|\.)/.test(dependencies[name] ?? ''),
  );
  if (local !== undefined)
    throw new ProjectError(
      `${origin}: the local package ${local} is not supported; install it into nodejs/node_modules`,
    );
  const own = packageAt(join(staged, NODE_MANIFEST));
  const merged = { ...own, dependencies: { ...dependencies, ...own.dependencies } };
  writeGenerated(join(staged, NODE_MANIFEST), JSON.stringify(merged, null, 2));
}

function packageAt(path: string): { readonly dependencies?: Readonly<Record<string, string>> } {
  if (!existsSync(path)) return {};
  const json = readJson(readFileSync(path));
  if (!json.ok) throw new ProjectError(`${path} ${json.error}`);
  return Object(json.value.value);
}

function textAt(path: string): string | null {
  if (!existsSync(path)) return null;
  const text = readText(readFileSync(path));
  if (!text.ok) throw new ProjectError(`${path} ${text.error}`);
  return text.value;
}
