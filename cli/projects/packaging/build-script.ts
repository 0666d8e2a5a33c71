/** Joins the recipes of a function and its layers into one build command. Pure. */
import { LAYERS_DIRECTORY } from '../../../protocols/schema/function.ts';
import type { Recipe } from '../reading/plan.ts';

/** The directory of the bundle that holds the sources of all recipes. The build removes it. */
const BUILD_DIRECTORY = '.fsched-build';
export const SCRIPT_FILE = `${BUILD_DIRECTORY}/build.sh`;
export const FUNCTION_SOURCES = `${BUILD_DIRECTORY}/function`;
export const layerSources = (index: number): string => `${BUILD_DIRECTORY}/layer-${index}`;

export interface Steps {
  /** The recipe of each layer, or undefined for one that is ready. */
  readonly layers: readonly (Recipe | undefined)[];
  readonly recipe: Recipe | undefined;
  /** The function's own build command. Its code is then at the top of the bundle, and not in FUNCTION_SOURCES. */
  readonly own: string | undefined;
}

const recipesOf = ({ layers, recipe }: Steps): Recipe[] => [...layers, recipe].flatMap((each) => each ?? []);

export const needsScript = (steps: Steps): boolean => recipesOf(steps).length > 0;

/** Without the last option, a file would be written through an earlier layer's link of the same name. */
const MERGE = 'cp -Rpf --remove-destination';

/** Builds `sources`, and merges the result into `target`. */
function step(sources: string, recipe: Recipe | undefined, target: string): string[] {
  if (recipe === undefined) return [`${MERGE} ${sources}/. ${target}`];
  return [
    `export ARTIFACTS_DIR="$PWD/${sources}.out"`,
    'mkdir "$ARTIFACTS_DIR"',
    ...['(', `cd ${sources}`, recipe.script, ')'],
    `${MERGE} "$ARTIFACTS_DIR/." ${target}`,
  ];
}

export const buildScript = ({ layers, recipe, own }: Steps): string =>
  [
    'set -e',
    ...(layers.length === 0 ? [] : [`mkdir -p ${LAYERS_DIRECTORY}`]),
    ...layers.flatMap((each, index) => step(layerSources(index), each, LAYERS_DIRECTORY)),
    ...(own === undefined ? step(FUNCTION_SOURCES, recipe, '.') : []),
    `chmod -R u+w ${BUILD_DIRECTORY}`,
    `rm -r ${BUILD_DIRECTORY}`,
    '',
  ].join('\n');

/** The command starts by naming its toolchains, so that a node without them passes the build on. */
export function buildCommand(steps: Steps): string {
  const tools = new Set(recipesOf(steps).flatMap(({ tools }) => tools));
  const command = [...[...tools].map((tool) => `command -v ${tool}`), `sh ${SCRIPT_FILE}`].join(' && ');
  return steps.own === undefined ? command : `${command} || exit; ${steps.own}`;
}
