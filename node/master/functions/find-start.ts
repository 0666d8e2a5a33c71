/** Resolves the settings that name a server, a handler or a plain program to the files of a bundle. */

import { normalize } from 'node:path';
import type { Handler, Runtime } from '../../../protocols/schema/function.ts';
import { CONFIG_FILE, type FunctionConfig, PROCFILE } from '../../../protocols/schema/function-config.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { LANGUAGE_IDS } from '../../../protocols/schema/runtime-version.ts';
import type { BundleFiles } from '../../code/bundle/types.ts';
import { Project } from '../../code/plans/project.ts';
import { readFetch } from '../../code/platforms/read.ts';
import { definesOnlyHandler, detectHandler } from '../../code/runtimes/detect.ts';
import { detectServer } from '../../code/runtimes/http/detect.ts';
import { detectBootstrap } from '../../code/runtimes/provided/detect.ts';
import { LANGUAGES, RUNTIMES } from '../../code/runtimes/registry.ts';
import { usualNameOf } from '../../code/runtimes/shebang.ts';
import { splitCommand } from '../../worker/command.ts';
import { commandFor, encodingProblem } from '../inputs/submission.ts';
import type { Start } from './detection/candidate.ts';

/** How much of a source file is examined for handlers. */
export const SOURCE_BYTES = 256 * 1024;
const NOT_WITH_FETCH = ['handler', 'entry', 'command', 'args', 'serve', 'port', 'static_fallback'] as const;
const MANIFESTS = [CONFIG_FILE, PROCFILE, 'requirements.txt', 'pyproject.toml', 'package.json'];

/** @param found what detection found, if the settings name nothing to start */
export async function findStart(
  files: BundleFiles,
  config: FunctionConfig,
  found?: Start,
): Promise<Outcome<Start, string>> {
  if (config.fetch !== undefined) return findFetch(files, config, config.fetch, false);
  const server = await detectServer(files, config);
  if (!server.ok) return server;
  if (server.value !== null)
    return succeed({ ...server.value, entry: server.value.handler.file, command: RUNTIMES.http.command });
  const isProgram = (config.entry ?? config.command ?? config.args) !== undefined;
  if (isProgram && config.handler !== undefined)
    return fail(
      '"handler" cannot be combined with "entry", "command" or "args", which describe a plain program',
    );
  if (isProgram) return findProgram(files, config);
  if (found !== undefined) return succeed(found);
  if (config.handler === undefined) return fail('the settings name nothing to start');
  // As on Lambda, a `bootstrap` file is not started if the settings select a language runtime.
  const mayBeBootstrap = config.runtime?.startsWith('provided') ?? true;
  const bootstrap = mayBeBootstrap ? await detectBootstrap(files, config.handler) : succeed(null);
  if (!bootstrap.ok) return bootstrap;
  if (bootstrap.value !== null)
    return succeed({
      ...bootstrap.value,
      entry: bootstrap.value.handler.file,
      command: RUNTIMES.provided.command,
    });
  const detected = await detectHandler(files, config.handler);
  if (detected.ok) {
    const handler = detected.value;
    return succeed({ handler, entry: handler.file, command: RUNTIMES[handler.runtime].command });
  }
  for (const language of Object.values(LANGUAGES)) {
    const own = language.findHandler?.(files, config.handler);
    if (own?.ok === false) return own;
    if (own?.value) return succeed({ handler: own.value, entry: own.value.file, command: language.command });
  }
  return fail(detected.error.message);
}

/** @param awaitsBuild whether a build has yet to run, so that files may be missing */
export async function findFetch(
  files: BundleFiles,
  config: FunctionConfig,
  target: string,
  awaitsBuild: boolean,
): Promise<Outcome<Start, string>> {
  const other = NOT_WITH_FETCH.find((key) => config[key] !== undefined);
  if (other !== undefined)
    return fail(`Fetch handlers cannot be combined with "${other}": remove one of them`);
  const read = await readFetch(new Project(files, config.environment), target, awaitsBuild, config.static);
  if (!read.ok) return read;
  const { plan, warnings } = read.value;
  const file =
    plan.functions[0]?.file ??
    [normalize(target), ...files.paths].find((path) => files.paths.includes(path)) ??
    target;
  const { event_path: eventPath } = config;
  const handler: Handler = {
    runtime: 'http',
    file,
    name: 'fetch',
    language: 'node',
    fetch: plan,
    ...(eventPath && { eventPath }),
  };
  return succeed({ handler, entry: file, command: RUNTIMES.http.command, runtimes: ['node'], warnings });
}

/**
 * Returns the bundle's only file as a plain program. A Python or Node module is none: if its handler has an unusual
 * name, it would exit with 0 and do nothing as a script.
 */
export async function findOnlyProgram(files: BundleFiles): Promise<Start | null> {
  const program = await findProgram(files, {});
  return program.ok && !isInterpreted(runtimeOf(withUsualName(program.value.command))) ? program.value : null;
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
export const isInterpreted = (runtime: Runtime | null): boolean =>
  runtime !== null && LANGUAGES[runtime].source !== undefined;

export const withUsualName = (command: string): string => command.replace(/^\S+/, usualNameOf);

export function runtimeOf(command: string): Runtime | null {
  const [program] = command.trim().split(/\s/, 1);
  return LANGUAGE_IDS.find((id) => RUNTIMES[id].command === program) ?? null;
}
