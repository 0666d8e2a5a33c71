/**
 * Translates the command of a project's Dockerfile into one for its source code. It often has arguments that no rule
 * could guess, but it may also rely on the image, so it is only offered.
 */
import { basename, relative } from 'node:path';
import { orNull } from '../../base/lib/or-null.ts';
import { shellLine } from '../../base/lib/shell-quote.ts';
import { DOCKERFILES, instructionsOf } from './dockerfile.ts';
import type { Finding, Project } from './project.ts';
import { installOf, readPackages } from './python-packages.ts';

const INTERPRETER = /^(?:python[\d.]*|node|npm|pnpm|flask|streamlit)$/;
const PYTHON_SERVER = /^(?:gunicorn|uvicorn|hypercorn|daphne)$/;
/** Such an entry point prepares the container, and then runs the command. */
const WRAPPER = /entrypoint|\.sh$|^(?:tini|dumb-init|sh|bash)$/;
const COMPILED = /^(?:go\.mod|Cargo\.toml)$/;
const MAX_COMMAND_LENGTH = 512;

/** Null for a command that needs a shell. */
function wordsIn(text: string): string[] | null {
  const listed: unknown = orNull(() => JSON.parse(text));
  if (Array.isArray(listed)) return listed.map((word) => (typeof word === 'string' ? word : ''));
  return /^[\w./:@%+=,\s-]*$/.test(text)
    ? text
        .replace(/^exec /, '')
        .split(/\s+/)
        .filter(Boolean)
    : null;
}

/** Returns the last stage's command without its wrapper, with `$PORT` and the project's own paths. */
function commandIn(dockerfile: string, project: Pick<Project, 'has'>): { words: string[]; port?: number } {
  const all = instructionsOf(dockerfile);
  const last = new Map(all.slice(all.findLastIndex(([name]) => name === 'from')));
  const entry = wordsIn(last.get('entrypoint') ?? '');
  const command = wordsIn(last.get('cmd') ?? '');
  if (entry === null || command === null) return { words: [] };
  const isWrapped = WRAPPER.test(basename(entry[0] ?? ''));
  // A wrapper that gets only options passes them to a program of its own.
  const words = !isWrapped
    ? [...entry, ...command]
    : command[0]?.startsWith('-')
      ? ['', ...command]
      : command;
  const port = /^\d+/.exec(last.get('expose') ?? '')?.[0];
  const inSource = (word: string): string => {
    const path = relative(last.get('workdir') ?? '/', word);
    return word.startsWith('/') && project.has(path) ? path : word;
  };
  const [program = '', ...rest] = words;
  const withPort = (word: string): string =>
    port !== undefined && new RegExp(`^[\\w.:=-]*(?<![^:=])${port}$`).test(word)
      ? `${word.slice(0, -port.length)}$PORT`
      : shellLine([word]);
  const translated = [basename(program), ...rest.map(inSource).map(withPort)];
  const isFixed =
    Number(port) >= 1 && Number(port) <= 65_535 && !translated.some((word) => word.endsWith('$PORT'));
  return { words: translated, ...(isFixed && { port: Number(port) }) };
}

/** @param found what the other rules have found, of which a compiled program gets the arguments */
export async function imageCommand(project: Project, found: readonly Finding[]): Promise<Finding[]> {
  const file = DOCKERFILES.find((name) => project.has(name));
  if (file === undefined) return [];
  const { words: all, ...exposed } = commandIn(await project.text(file), project);
  const [program = '', ...words] = all;
  if (words.length === 0 || words.join(' ').length > MAX_COMMAND_LENGTH) return [];
  const offer = (start: string, finding: Finding): Finding[] => {
    const command = [start, ...words].join(' ');
    const serve = { command, source: `the command of ${file}` };
    const isNew = found.every((each) => each.serve?.command !== command);
    return isNew ? [{ ...finding, ...exposed, serve, doubt: 'it is written for the image' }] : [];
  };
  if (INTERPRETER.test(program)) return offer(program.replace(/[\d.]+$/, ''), {});
  if (PYTHON_SERVER.test(program))
    return offer(program, installOf(await readPackages(project, file), program, file));
  const compiled = found.find(({ serve, build }) => serve && COMPILED.test(build?.source ?? ''));
  return compiled?.serve && !WRAPPER.test(program)
    ? offer(compiled.serve.command.replace(/^.*; exec /, ''), compiled)
    : [];
}
