/** Finds the interpreter that a failed deploy needs, by its output and by the project's files. */
import type { OfferedInterpreter } from '../../../protocols/schema/runtime-version.ts';
import { stringOf, tableAt } from '../../code/manifests/inputs.ts';
import { dockerfilesOf } from '../../code/plans/image-plan.ts';
import type { Project } from '../../code/plans/project.ts';
import type { Remedy } from '../../code/plans/remedy.ts';

type Installed = Pick<OfferedInterpreter, 'runtime' | 'version'>;

/** The words of uv, and of pip for one package and for all versions that it has left out. */
const NEWER_PYTHON =
  /(?:does not satisfy\s[\s|]*Python|requires a different Python: [\d.]+ not in '|Requires-Python )>= ?(3\.\d{1,2})\b/;

/** `release` captures the number that tells one version from another. */
const LANGUAGES = [
  {
    runtime: 'python',
    symptom:
      /SyntaxError|ImportError|No module named '(?:distutils|imp|cgi|crypt|imghdr|audioop|asyncore|pipes|telnetlib|lib2to3|tomllib|zoneinfo|annotationlib|compression)\b|AttributeError: module|Failed to build|Failed building|NameError|TypeError: (?:'\w+' object is not subscriptable|unsupported operand type\(s\) for \|)/,
    release: /^3\.(\d+)/,
    files: [],
    nameOf: (release: number): string => `python3.${release}`,
  },
  {
    runtime: 'node',
    symptom:
      /error code EBADENGINE|UNSUPPORTED_ENGINE|engine "node"|gyp ERR!|SyntaxError|TypeError|ERR_UNKNOWN_|ERR_REQUIRE_/,
    release: /^[\^~v]?(\d+)/,
    files: ['.nvmrc', '.node-version'],
    nameOf: (release: number): string => `nodejs${release}.x`,
  },
];

async function versionsIn(project: Project, runtime: string, files: readonly string[]) {
  const named: { file: string; version: string }[] = [];
  for (const file of files) named.push({ file, version: await project.text(file, 64) });
  const engine = stringOf(tableAt(await project.table('package.json'), 'engines')[runtime]);
  named.push({ file: 'package.json', version: engine });
  const base = new RegExp(
    String.raw`^(?:FROM .{0,128}\b${runtime}:|ARG ${runtime}_VERSION="?)([\d.]+)`,
    'im',
  );
  for (const file of dockerfilesOf(project))
    named.push({ file, version: base.exec(await project.text(file))?.[1] ?? '' });
  return named;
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
  const language = LANGUAGES.find(({ runtime }) => runtime === used?.runtime);
  if (used === undefined || !language?.symptom.test(output)) return [];
  const releaseOf = ({ version }: Pick<Installed, 'version'>): number =>
    Number(language.release.exec(version)?.[1]);
  const named = (await versionsIn(project, used.runtime, language.files)).find(releaseOf);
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
    : [{ flags: ['--runtime', language.nameOf(nearest)], source: `the version in ${named.file}` }];
}
