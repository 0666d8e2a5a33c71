/** Works out from a bundle and its settings what to start and what to install. It never executes the bundle's code. */

import { join } from 'node:path';
import type { Dependencies, Handler, Runtime } from '../../../protocols/schema/function.ts';
import { CONFIG_FILE, type FunctionConfig } from '../../../protocols/schema/function-config.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { BundleFiles } from '../../code/bundle/types.ts';
import { type DetectedDependencies, detectDependencies } from '../../code/environments/detect.ts';
import { ancestorsOf } from '../../code/manifests/inputs.ts';
import { KEPT_VERSION_FILE } from '../../code/manifests/kept-packages.ts';
import { readOwnProject } from '../../code/manifests/python/own-project.ts';
import { RUNTIMES } from '../../code/runtimes/registry.ts';
import { siteHandler } from '../../code/runtimes/static/detect.ts';
import { functionNameOf } from '../inputs/submission.ts';
import type { Start } from './detection/candidate.ts';
import { findStart, isInterpreted, runtimeOf, withUsualName } from './find-start.ts';
import { checkSettings } from './read-config.ts';
import { chooseRuntime, type RuntimeChoice } from './runtime-choice.ts';

const ANY_PYTHON: RuntimeChoice = { requirement: { runtime: 'python', versions: '' }, rules: [] };

export interface Inspection {
  readonly fields: Pick<
    Task,
    'name' | 'command' | 'entry' | 'environment' | 'needs' | 'maxRunning' | 'settings'
  >;
  readonly handler: Handler | null;
  readonly runtimeChoice: RuntimeChoice | null;
  /** The warnings about another platform's configuration. */
  readonly warnings?: readonly string[];
  /** The declared dependencies; null if there is nothing to install. */
  readonly declared:
    | (Pick<Dependencies, 'runtime' | 'manifest'> & {
        readonly source: string;
      } & Partial<DetectedDependencies>)
    | null;
}

export interface InspectOptions {
  readonly ignoresConfigFile?: boolean;
  /** What detection found, if the settings name nothing to start. */
  readonly start?: Start | undefined;
}

/** Inspects code that is ready to run. With a build command, `files` must be the result of the build. */
export async function inspectBundle(
  files: BundleFiles,
  fileName: string,
  config: FunctionConfig,
  options: InspectOptions = {},
): Promise<Outcome<Inspection, string>> {
  const { ignoresConfigFile = false } = options;
  if (config.static !== undefined && config.fetch === undefined)
    return inspectSite(files, fileName, config, config.static);
  const start = await findStart(files, config, options.start);
  if (!start.ok) return start;
  const { handler, entry, command } = start.value;
  const parts = checkSettings(config, handler === null ? entry : null);
  if (!parts.ok) return parts;
  const misplaced = ignoresConfigFile ? undefined : findMisplacedConfig(files, entry);
  if (misplaced !== undefined)
    return fail(
      `${misplaced} is not at the top of the bundle and would be ignored: deploy that directory itself, or pack its contents without the enclosing folder`,
    );
  // Dependencies are built for the node's own interpreter, so that interpreter replaces the one that a `#!` line
  // names.
  const managed = config.command ?? withUsualName(command);
  const runtime = handler?.language ?? runtimeOf(managed);
  const mayUsePython = (runtime === null || runtime === 'python') && startsPython(managed, entry, handler);
  const declared = await findDeclaration(
    files,
    entry,
    start.value.runtimes ??
      (runtime !== null && (handler !== null || isInterpreted(runtime))
        ? [runtime]
        : mayUsePython
          ? ['python']
          : []),
  );
  if (!declared.ok) return declared;
  // A project needs the interpreter for its virtual environment, even if it has no dependencies.
  const isBareProject =
    declared.value === null &&
    (files.paths.includes(KEPT_VERSION_FILE) ||
      (mayUsePython && (await readOwnProject(files, entry)) !== null));
  // A build command leaves the Node packages in the code, so nothing is declared, but a server still needs their
  // commands on its PATH.
  const hasOwnPackages =
    handler?.runtime === 'http' &&
    config.build !== undefined &&
    start.value.runtimes?.includes('node') &&
    files.paths.includes('package.json');
  const implied = hasOwnPackages && !isBareProject && (declared.value ?? runtime) === null ? 'node' : null;
  const language = declared.value?.runtime ?? (isBareProject ? 'python' : (runtime ?? implied));
  const choice = await chooseRuntime(
    files,
    { entry, language, handler, declared: declared.value },
    config.runtime,
  );
  if (!choice.ok) return choice;
  const runtimeChoice = choice.value ?? (isBareProject ? ANY_PYTHON : null);
  return succeed({
    handler: handler && implied ? { ...handler, language: implied } : handler,
    runtimeChoice,
    ...(start.value.warnings && { warnings: start.value.warnings }),
    declared: declared.value,
    fields: {
      name: config.name ?? functionNameOf(fileName),
      command: (declared.value ?? runtimeChoice) === null ? command : managed,
      entry,
      ...parts.value,
    },
  });
}

function inspectSite(
  { paths }: BundleFiles,
  fileName: string,
  config: FunctionConfig,
  directory: string,
): Outcome<Inspection, string> {
  const parts = checkSettings(config, null);
  if (!parts.ok) return parts;
  const handler = siteHandler(paths, directory, config.static_fallback);
  if (!handler.ok) return handler;
  const name = config.name ?? functionNameOf(fileName);
  const fields = { name, command: RUNTIMES.http.command, entry: handler.value.file, ...parts.value };
  return succeed({ handler: handler.value, runtimeChoice: null, declared: null, fields });
}

async function findDeclaration(
  files: BundleFiles,
  entry: string,
  runtimes: readonly Runtime[],
): Promise<Outcome<Inspection['declared'], string>> {
  let onlySdk: Inspection['declared'] = null;
  for (const runtime of runtimes) {
    const declared = await detectDependencies(files, { runtime, entry });
    if (!declared.ok) return declared;
    if (declared.value?.isOnlySdk) onlySdk ??= { runtime, ...declared.value };
    else if (declared.value !== null) return succeed({ runtime, ...declared.value });
  }
  return succeed(onlySdk);
}

/** Whether a plain program is a shell script or a Python file, or a server starts with a shell script. */
const startsPython = (command: string, entry: string, handler: Handler | null): boolean =>
  handler === null
    ? /^(?:ba|da|z|k)?sh(?:\s|$)/.test(withUsualName(command)) || /\.(?:sh|py)$/.test(entry)
    : handler.runtime === 'http' && handler.command?.includes(entry) === true && entry.endsWith('.sh');

/** Finds a settings file in a parent directory of the entry file, if the bundle has no settings file at its root. */
function findMisplacedConfig({ paths }: BundleFiles, entry: string): string | undefined {
  if (paths.includes(CONFIG_FILE)) return undefined;
  return ancestorsOf(entry)
    .map((directory) => join(directory, CONFIG_FILE))
    .find((path) => paths.includes(path));
}
