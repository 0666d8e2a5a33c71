/** Decides how a layer's sources become the files under /opt, as `sam build` does. */
import { join } from 'node:path/posix';
import { defined, type Layer, type Recipe } from '../reading/plan.ts';
import type { ProjectTree } from '../reading/project-tree.ts';
import { javaRecipe, makefileOf, makeRecipe, npmLayerRecipe, pipLayerRecipe } from './recipes.ts';

export interface LayerBuild {
  /** The layer's directory or archive. */
  readonly path: string;
  /** Where under /opt its files go, if it needs no recipe. */
  readonly subdirectory: string;
  /** The language of a layer whose sources `sam build` would arrange. */
  readonly language?: 'python' | 'nodejs';
  readonly recipe?: Recipe;
  /** A build method that is not run, so that the layer has only the files that it has already. */
  readonly skipped?: string;
}

export function layerBuildOf({ path, build: request }: Layer, tree: ProjectTree): LayerBuild {
  const asItIs = { path, subdirectory: '' };
  const method = request?.method;
  if (request === undefined || method === undefined || /\.(?:zip|jar)$/i.test(path)) return asItIs;
  if (method === 'makefile' || method.startsWith('provided'))
    return tree.has(makefileOf(path, request)) ? { ...asItIs, recipe: makeRecipe(path, request) } : asItIs;
  if (method.startsWith('java'))
    return { ...asItIs, ...defined({ recipe: javaRecipe(path, 'layer', tree) ?? undefined }) };
  if (/^python\d/.test(method))
    return /^\s*[^#\s]/m.test(tree.text(join(path, 'requirements.txt')) ?? '')
      ? { ...asItIs, language: 'python', recipe: pipLayerRecipe(path) }
      : { path, language: 'python', subdirectory: 'python' };
  if (!method.startsWith('nodejs')) return { ...asItIs, skipped: method };
  const project = [path, join(path, 'nodejs')].find((each) => tree.has(join(each, 'package.json')));
  return project === undefined
    ? { path, language: 'nodejs', subdirectory: 'nodejs' }
    : { path: project, subdirectory: '', language: 'nodejs', recipe: npmLayerRecipe(project, tree) };
}
