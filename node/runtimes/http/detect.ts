/** Works out from a server's command which file it starts and which interpreter it needs. No code is executed. */
import { basename, normalize } from 'node:path';
import type { Handler, Runtime } from '../../../protocols/schema/function.ts';
import type { FunctionConfig } from '../../../protocols/schema/function-config.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { LANGUAGE_IDS, parseRuntimeName } from '../../../protocols/schema/runtime-version.ts';
import { PLAIN_PATH } from '../../../protocols/schema/text.ts';
import type { BundleFiles } from '../../bundle/types.ts';
import { LANGUAGES } from '../registry.ts';

const VALID_PATH = new RegExp(PLAIN_PATH);
const NODE_LAUNCHERS = ['npm', 'npx'];
/** Matches what remains of `--port $PORT` after the user's shell has expanded the unset variable to nothing. */
const EXPANDED_PORT = /(?:--port=|(?:-b |--bind[= ])\S*:)(?:\s|$)|(?:--port|\s-p)(?:\s*$|\s{2,}-)/;

export interface Server {
  readonly handler: Handler;
  /** The runtimes whose dependency declarations apply, in order of preference. */
  readonly runtimes: readonly Runtime[];
}

/** Returns the files that a command word can name: the word as a path, or the Python module in `pkg.app:app`. */
const filesNamedBy = (word: string): string[] => [
  normalize(word),
  `${word.replace(/:.*/, '').replaceAll('.', '/')}.py`,
];

const languageOfProgram = (word: string): Runtime | undefined =>
  NODE_LAUNCHERS.includes(word)
    ? 'node'
    : LANGUAGE_IDS.find((id) => LANGUAGES[id].programNames.includes(word));

const languageOfFile = (file: string): Runtime | undefined =>
  LANGUAGE_IDS.find((id) => LANGUAGES[id].source?.extensions.some((extension) => file.endsWith(extension)));

function settingsProblem(config: FunctionConfig): string | null {
  if (config.serve === undefined) {
    const given = (['port', 'event_path'] as const).filter((key) => config[key] !== undefined);
    return given.length === 0
      ? null
      : `these settings need a web server: add --serve, or remove ${given.join(', ')}`;
  }
  const other = (['handler', 'entry', 'command', 'args'] as const).find((key) => config[key] !== undefined);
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
  if (command === undefined) return succeed(null);
  const paths = new Set(files.paths.filter((path) => path.length <= 1024 && VALID_PATH.test(path)));
  const words = command.split(/[\s'";&|()=]+/).filter((word) => word !== '');
  const started = words.flatMap(filesNamedBy).find((path) => paths.has(path));
  // The search for dependency declarations starts in this file's directory and moves upwards.
  const file = started ?? paths.values().find((path) => path === basename(path)) ?? [...paths][0];
  if (file === undefined) return fail('the bundle has no file with a usable name');
  const named = config.runtime === undefined ? undefined : parseRuntimeName(config.runtime).runtime;
  const language =
    words.map(languageOfProgram).find((id) => id !== undefined) ??
    LANGUAGE_IDS.find((id) => id === named) ??
    languageOfFile(started ?? '');
  const isBinary =
    started !== undefined && Buffer.from((await files.read(started, 4)) ?? []).toString() === '\x7fELF';
  const candidates = language !== undefined ? [language] : isBinary ? [] : LANGUAGE_IDS;
  return succeed({
    handler: {
      ...{ runtime: 'http', file, name: 'server', command },
      ...(language !== undefined && { language }),
      ...(port !== undefined && { port }),
      ...(eventPath !== undefined && { eventPath }),
    },
    // Omit compiled languages, because a compiled server brings its own libraries.
    runtimes: candidates.filter((id) => LANGUAGES[id].source !== undefined),
  });
}
