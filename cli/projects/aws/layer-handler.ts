/** On Lambda, the module of a Python handler may be in a layer, typically as a wrapper of the function's own code. */
import { join } from 'node:path/posix';
import type { PlannedFunction } from '../reading/plan.ts';
import type { ProjectTree } from '../reading/project-tree.ts';

const MODULE = 'layer_handler';
/** The versions of Python for which a layer may have a site-packages directory. */
const VERSIONS = Array.from({ length: 13 }, (_, index) => `3.${index + 8}`);
const IN_LAYER = ['.', 'python', ...VERSIONS.map((version) => `python/lib/python${version}/site-packages`)];

/** Gives such a function a module that imports its handler, because a handler's file must be in the code. */
export function withLayerHandler(planned: PlannedFunction, tree: ProjectTree): PlannedFunction {
  const { code, config } = planned;
  const [, module, name] = /^(\w+(?:[./]\w+)*)\.(\w+)$/.exec(config.handler ?? '') ?? [];
  if (code.type !== 'path' || code.recipe !== undefined || module === undefined) return planned;
  const isIn = (directory: string): boolean =>
    ['.py', '/__init__.py'].some((end) => tree.has(join(directory, module.replaceAll('.', '/') + end)));
  const isInLayer = code.layers.some(({ path }) => IN_LAYER.some((each) => isIn(join(path, each))));
  if (!config.runtime?.startsWith('python') || !isInLayer || isIn(code.path)) return planned;
  const generated = {
    ...code.generated,
    [`${MODULE}.py`]: `from ${module.replaceAll('/', '.')} import ${name} as handler\n`,
  };
  return { ...planned, code: { ...code, generated }, config: { ...config, handler: `${MODULE}.handler` } };
}
