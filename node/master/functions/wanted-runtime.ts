/** Finds the interpreter that a failed deploy needs, by its output and by the project's files. */
import type { OfferedInterpreter } from '../../../protocols/schema/runtime-version.ts';
import { stringOf, tableAt } from '../../code/manifests/inputs.ts';
import type { Project } from '../../code/plans/project.ts';
import type { Remedy } from '../../code/plans/remedy.ts';

type Installed = Pick<OfferedInterpreter, 'runtime' | 'version'>;

/** The words of uv, and of pip for one package and for all versions that it has left out. */
const NEWER_PYTHON =
  /(?:does not satisfy\s[\s|]*Python|requires a different Python: [\d.]+ not in '|Requires-Python )>= ?(3\.\d{1,2})\b/;

const OF_OTHER_NODE =
  /error code EBADENGINE|UNSUPPORTED_ENGINE|engine "node"|gyp ERR!|SyntaxError|TypeError|ERR_UNKNOWN_|ERR_REQUIRE_/;

const releaseOf = ({ version }: Pick<Installed, 'version'>): number =>
  Number(/^[\^~v]?(\d+)/.exec(version)?.[1]);

async function namedNodes(project: Project): Promise<{ file: string; version: string }[]> {
  const named = [];
  for (const file of ['.nvmrc', '.node-version']) named.push({ file, version: await project.text(file, 64) });
  const { node } = tableAt(await project.table('package.json'), 'engines');
  return [...named, { file: 'package.json', version: stringOf(node) }];
}

/**
 * Offers the installed version that is nearest to the one that the project is written for.
 * @param used the interpreter with which the deploy failed
 */
export async function wantedRuntime(
  project: Project,
  output: string,
  used: Installed | undefined,
  installed: readonly Installed[],
): Promise<Remedy[]> {
  const [, needed] = NEWER_PYTHON.exec(output) ?? [];
  if (needed !== undefined)
    return [
      { flags: ['--runtime', `python${needed}`], source: 'the Python version that a dependency needs' },
    ];
  if (used?.runtime !== 'node' || !OF_OTHER_NODE.test(output)) return [];
  const named = (await namedNodes(project)).find(releaseOf);
  if (named === undefined) return [];
  // Of two equally near versions the older one wins, so that each does not lead to the other.
  const distanceOf = (release: number): number => Math.abs(release + 0.25 - releaseOf(named));
  const [nearest] = installed
    .filter(({ runtime }) => runtime === used.runtime)
    .map(releaseOf)
    .filter((release) => distanceOf(release) < distanceOf(releaseOf(used)))
    .sort((a, b) => distanceOf(a) - distanceOf(b));
  return nearest === undefined
    ? []
    : [{ flags: ['--runtime', `nodejs${nearest}.x`], source: `the version in ${named.file}` }];
}
