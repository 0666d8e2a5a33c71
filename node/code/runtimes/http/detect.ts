/** Works out from a server's command which file it starts and which interpreter it needs. No code is executed. */
import type { Handler, Runtime } from '../../../../protocols/schema/function.ts';
import type { FunctionConfig } from '../../../../protocols/schema/function-config.ts';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { LANGUAGE_IDS, parseRuntimeName } from '../../../../protocols/schema/runtime-version.ts';
import type { BundleFiles } from '../../bundle/types.ts';
import { readOwnProject, scriptsOf } from '../../manifests/python/own-project.ts';
import { LANGUAGES } from '../registry.ts';
import { findInProject, wordsOf } from './start-file.ts';

const NODE_LAUNCHERS = ['npm', 'npx'];
const PACKAGE_MANAGERS: Readonly<Record<string, Runtime>> = {
  pnpm: 'node',
  yarn: 'node',
  poetry: 'python',
  uv: 'python',
  pipenv: 'python',
  pdm: 'python',
};
/** Matches what remains of `--port $PORT` after the user's shell has expanded the unset variable to nothing. */
const EXPANDED_PORT = /(?:--port=|(?:-b |--bind[= ])\S*:)(?:\s|$)|(?:--port|\s-p)(?:\s*$|\s{2,}-)/;

export interface Server {
  readonly handler: Handler;
  /** The runtimes whose dependency declarations apply, in order of preference. */
  readonly runtimes: readonly Runtime[];
}

const languageOfProgram = (word: string): Runtime | undefined =>
  NODE_LAUNCHERS.includes(word)
    ? 'node'
    : LANGUAGE_IDS.find((id) => LANGUAGES[id].programNames.includes(word));

const languageOfFile = (file: string): Runtime | undefined =>
  LANGUAGE_IDS.find((id) => LANGUAGES[id].source?.extensions.some((extension) => file.endsWith(extension)));

function settingsProblem(config: FunctionConfig): string | null {
  const other = (['handler', 'entry', 'command', 'args'] as const).find((key) => config[key] !== undefined);
  if (config.serve === undefined) {
    if (other !== undefined && config.scale !== undefined)
      return `workers belong to a web server, so "scale" cannot be combined with "${other}"`;
    const given = (['port', 'event_path'] as const).filter((key) => config[key] !== undefined);
    return given.length === 0
      ? null
      : `these settings need a web server: add --serve, or remove ${given.join(', ')}`;
  }
  if (other !== undefined) return `"serve" starts a web server, so it cannot be combined with "${other}"`;
  return EXPANDED_PORT.test(config.serve) && !config.serve.includes('PORT')
    ? "the server's command has an empty port; put it in single quotes, so that your shell leaves $PORT alone"
    : null;
}

/** Detects the web server that the function's settings describe. The result is null if they describe no server. */
export async function detectServer(
  files: BundleFiles,
  config: FunctionConfig,
): Promise<Outcome<Server | null, string>> {
  const problem = settingsProblem(config);
  if (problem !== null) return fail(problem);
  const { serve: command, port, event_path: eventPath } = config;
  // Without a web process, the first worker shows which interpreter and dependencies the function needs.
  const [worker] = Object.keys(config.scale ?? {}).flatMap((type) => config.processes?.[type] ?? []);
  if ((command ?? worker) === undefined) return succeed(null);
  const words = wordsOf(command ?? worker ?? '');
  const named = config.runtime === undefined ? undefined : parseRuntimeName(config.runtime).runtime;
  const stated =
    words.map(languageOfProgram).find((id) => id !== undefined) ??
    LANGUAGE_IDS.find((id) => id === named) ??
    LANGUAGE_IDS.find((id) => words.some((word) => PACKAGE_MANAGERS[word] === id));
  const found = await findInProject(files, words, stated && stated === 'python');
  if (!found.ok) return found;
  const { started, file } = found.value;
  const scripts = scriptsOf(started === undefined ? await readOwnProject(files, file) : null);
  const language =
    stated ??
    languageOfFile(started ?? '') ??
    (words.some((word) => scripts.has(word)) ? 'python' : undefined);
  const isBinary =
    started !== undefined && Buffer.from((await files.read(started, 4)) ?? []).toString() === '\x7fELF';
  const candidates = language !== undefined ? [language] : isBinary ? [] : LANGUAGE_IDS;
  return succeed({
    handler: {
      runtime: 'http',
      file,
      name: 'server',
      ...(command !== undefined && { command }),
      ...(language !== undefined && { language }),
      ...(port !== undefined && { port }),
      ...(eventPath !== undefined && { eventPath }),
    },
    // Omit compiled languages, because a compiled server brings its own libraries.
    runtimes: candidates.filter((id) => LANGUAGES[id].source !== undefined),
  });
}
