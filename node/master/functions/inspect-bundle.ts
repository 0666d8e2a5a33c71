/** Works out from a bundle and its settings what to start and what to install. It never executes the bundle's code. */

import { join, normalize } from 'node:path';
import type { Dependencies, Handler, Runtime } from '../../../protocols/schema/function.ts';
import { CONFIG_FILE, type FunctionConfig, PROCFILE } from '../../../protocols/schema/function-config.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { LATEST_REVISION, revisionHas } from '../../../protocols/schema/runtime-revision.ts';
import { LANGUAGE_IDS } from '../../../protocols/schema/runtime-version.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { BundleFiles } from '../../code/bundle/types.ts';
import { type DetectedDependencies, detectDependencies } from '../../code/environments/detect.ts';
import { ancestorsOf } from '../../code/manifests/inputs.ts';
import { readOwnProject } from '../../code/manifests/python/own-project.ts';
import { definesOnlyHandler, detectHandler } from '../../code/runtimes/detect.ts';
import { detectServer } from '../../code/runtimes/http/detect.ts';
import { detectBootstrap } from '../../code/runtimes/provided/detect.ts';
import { KEPT_VERSION_FILE } from '../../code/runtimes/python/kept-packages.ts';
import { LANGUAGES, RUNTIMES } from '../../code/runtimes/registry.ts';
import { usualNameOf } from '../../code/runtimes/shebang.ts';
import { siteHandler } from '../../code/runtimes/static/detect.ts';
import { splitCommand } from '../../worker/command.ts';
import { commandFor, encodingProblem, functionNameOf } from '../inputs/submission.ts';
import type { Configured } from './procfile.ts';
import { checkSettings, readConfig } from './read-config.ts';
import { chooseRuntime, type RuntimeChoice } from './runtime-choice.ts';

/** How much of a source file is examined for handlers. */
export const SOURCE_BYTES = 256 * 1024;
const MANIFESTS = [CONFIG_FILE, PROCFILE, 'requirements.txt', 'pyproject.toml', 'package.json'];
const ANY_PYTHON: RuntimeChoice = { requirement: { runtime: 'python', versions: '' }, rules: [] };

interface Start {
  readonly handler: Handler | null;
  readonly entry: string;
  readonly command: string;
  /** The runtimes whose dependencies may be declared. Default: the one that `command` starts. */
  readonly runtimes?: readonly Runtime[];
}

export interface Inspection {
  readonly fields: Pick<
    Task,
    'name' | 'command' | 'entry' | 'environment' | 'needs' | 'maxRunning' | 'settings'
  >;
  readonly handler: Handler | null;
  readonly runtimeChoice: RuntimeChoice | null;
  /** The declared dependencies; null if there is nothing to install. */
  readonly declared:
    | (Pick<Dependencies, 'runtime' | 'manifest'> & {
        readonly source: string;
      } & Partial<DetectedDependencies>)
    | null;
}

export interface InspectOptions {
  readonly ignoresConfigFile?: boolean;
  readonly revision?: number;
}

/** Returns the settings of a deployment: those of the request, over those of the bundle's files. */
export async function configure(
  files: BundleFiles,
  fileName: string,
  overrides: FunctionConfig,
  { ignoresConfigFile = false, revision = LATEST_REVISION }: InspectOptions,
): Promise<Outcome<Configured, string>> {
  if (files.paths.length === 0)
    return fail(`${fileName} contains no files; check the path and .fschedignore`);
  const read = ignoresConfigFile
    ? succeed({ config: overrides, warnings: [], derived: [] })
    : await readConfig(files, overrides, revision);
  if (!read.ok) return read;
  const { config } = read.value;
  if (config.image !== undefined)
    return fail(
      `${CONFIG_FILE} names an image, which replaces the code: run "fsched deploy --image ${config.image}"`,
    );
  if (config.image_mode !== undefined) return fail('"image_mode" needs an image: add --image, or remove it');
  return read;
}

/** Inspects code that is ready to run. With a build command, `files` must be the result of the build. */
export async function inspectBundle(
  files: BundleFiles,
  fileName: string,
  overrides: FunctionConfig,
  options: InspectOptions = {},
): Promise<Outcome<Inspection, string>> {
  const { ignoresConfigFile = false } = options;
  const read = await configure(files, fileName, overrides, options);
  if (!read.ok) return read;
  const { config } = read.value;
  if (config.static !== undefined) return inspectSite(files, fileName, config, config.static);
  const revision = config.runtime_revision ?? options.revision ?? LATEST_REVISION;
  const start = await findStart(files, config, revision);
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
  const mayUsePython =
    revisionHas(revision, 'virtualEnvironment') &&
    (runtime === null || runtime === 'python') &&
    startsPython(managed, entry, handler);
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
    { setting: config.runtime, revision },
  );
  if (!choice.ok) return choice;
  const runtimeChoice = choice.value ?? (isBareProject ? ANY_PYTHON : null);
  return succeed({
    handler: handler && implied ? { ...handler, language: implied } : handler,
    runtimeChoice,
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

/** Whether the search for something to start fails, although the settings name nothing that could be wrong. */
export async function findsNothing(
  files: BundleFiles,
  config: FunctionConfig,
  revision: number,
): Promise<boolean> {
  const { serve, handler, entry, command, args } = config;
  if ((serve ?? handler ?? entry ?? command ?? args ?? config.static) !== undefined) return false;
  return !(await findStart(files, config, revision)).ok;
}

/** Like `findsNothing`, but a handler also counts beside the settings of a server. */
export function lacksStart(files: BundleFiles, config: FunctionConfig, revision: number): Promise<boolean> {
  const { port: _port, event_path: _path, scale: _scale, ...rest } = config;
  return findsNothing(files, rest, revision);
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

async function findStart(
  files: BundleFiles,
  config: FunctionConfig,
  revision: number,
): Promise<Outcome<Start, string>> {
  const server = await detectServer(files, config, revision);
  if (!server.ok) return server;
  if (server.value !== null)
    return succeed({ ...server.value, entry: server.value.handler.file, command: RUNTIMES.http.command });
  const isProgram = (config.entry ?? config.command ?? config.args) !== undefined;
  if (isProgram && config.handler !== undefined)
    return fail(
      '"handler" cannot be combined with "entry", "command" or "args", which describe a plain program',
    );
  if (isProgram) return findProgram(files, config);
  // As on Lambda, a `bootstrap` file is not started if the settings select a language runtime.
  const mayBeBootstrap = config.runtime?.startsWith('provided') ?? true;
  const bootstrap = mayBeBootstrap ? await detectBootstrap(files, config.handler ?? null) : succeed(null);
  if (!bootstrap.ok) return bootstrap;
  if (bootstrap.value !== null)
    return succeed({
      ...bootstrap.value,
      entry: bootstrap.value.handler.file,
      command: RUNTIMES.provided.command,
    });
  const detected = await detectHandler(files, config.handler ?? null);
  if (detected.ok) {
    const handler = detected.value;
    return succeed({ handler, entry: handler.file, command: RUNTIMES[handler.runtime].command });
  }
  for (const language of Object.values(LANGUAGES)) {
    const found = config.handler === undefined ? undefined : language.findHandler?.(files, config.handler);
    if (found?.ok === false) return found;
    if (found?.value)
      return succeed({ handler: found.value, entry: found.value.file, command: language.command });
  }
  const { code, message } = detected.error;
  if (code !== 'NONE' || config.handler !== undefined) return fail(message);
  // A Python or Node module whose handler has an unusual name would exit with 0 and do nothing if started as a script.
  const program = await findProgram(files, config);
  if (program.ok && !isInterpreted(runtimeOf(withUsualName(program.value.command)))) return program;
  return fail(
    `${message}; to run a plain program instead, name its file with --entry; for a web server, give its command with --serve`,
  );
}

async function findProgram(files: BundleFiles, config: FunctionConfig): Promise<Outcome<Start, string>> {
  const words = config.command === undefined ? succeed([]) : splitCommand(config.command);
  if (!words.ok) return fail(words.error.message);
  const candidates = files.paths.filter((path) => !MANIFESTS.includes(path) && !path.startsWith('.'));
  const entry =
    config.entry ??
    words.value.map((word) => normalize(word)).find((word) => candidates.includes(word)) ??
    (candidates.length === 1 ? candidates[0] : undefined);
  if (entry === undefined) return fail('the bundle has several files: name the one to start with --entry');
  const source = await files.read(entry, SOURCE_BYTES);
  if (source === null) return fail(`the bundle has no file ${entry}; build it first, or correct "entry"`);
  const head = source.subarray(0, 512);
  const command = config.command ?? commandFor(entry, head);
  const flaw = encodingProblem(entry, head, command);
  if (flaw !== null) return fail(flaw);
  if (command === null)
    return fail(`${entry} is not a Linux executable or a known kind of script: give --command`);
  if (config.command === undefined && definesOnlyHandler(entry, Buffer.from(source).toString()))
    return fail(
      `${entry} only defines a handler, so it would do nothing as a plain program: deploy it without --entry and --args`,
    );
  return succeed({ handler: null, entry, command });
}

/** Whether the runtime is interpreted. A plain program in a compiled language brings its own libraries. */
const isInterpreted = (runtime: Runtime | null): boolean =>
  runtime !== null && LANGUAGES[runtime].source !== undefined;

/** Whether a plain program is a shell script or a Python file, or a server starts with a shell script. */
const startsPython = (command: string, entry: string, handler: Handler | null): boolean =>
  handler === null
    ? /^(?:ba|da|z|k)?sh(?:\s|$)/.test(withUsualName(command)) || /\.(?:sh|py)$/.test(entry)
    : handler.runtime === 'http' && handler.command?.includes(entry) === true && entry.endsWith('.sh');

const withUsualName = (command: string): string => command.replace(/^\S+/, usualNameOf);

function runtimeOf(command: string): Runtime | null {
  const [program] = command.trim().split(/\s/, 1);
  return LANGUAGE_IDS.find((id) => RUNTIMES[id].command === program) ?? null;
}

/** Finds a settings file in a parent directory of the entry file, if the bundle has no settings file at its root. */
function findMisplacedConfig({ paths }: BundleFiles, entry: string): string | undefined {
  if (paths.includes(CONFIG_FILE)) return undefined;
  return ancestorsOf(entry)
    .map((directory) => join(directory, CONFIG_FILE))
    .find((path) => paths.includes(path));
}
