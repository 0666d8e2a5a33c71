/** Infers a function's start command and input size when the request omits them. Pure. */
import { extname } from 'node:path';
import { statedSizeOf } from '../../code/runtimes/event-size.ts';
import { shebangOf } from '../../code/runtimes/shebang.ts';
import { readField } from './event-fields.ts';

/** The interpreter for each file extension, in lower case. */
const INTERPRETERS: Readonly<Record<string, string>> = {
  '.py': 'python3',
  '.js': 'node',
  '.mjs': 'node',
  '.cjs': 'node',
  '.sh': 'sh',
  '.bash': 'bash',
  '.rb': 'ruby',
  '.pl': 'perl',
  '.lua': 'lua',
  '.php': 'php',
  '.r': 'Rscript',
};

/** Each node reports which of these interpreters it lacks. */
export const COMMON_INTERPRETERS: readonly string[] = [...new Set(Object.values(INTERPRETERS))];

/** The default function name of an upload: the file name without its extension. */
export function functionNameOf(fileName: string): string {
  const extension = /\.tar\.gz$/i.exec(fileName)?.[0] ?? extname(fileName);
  return extension === fileName || extension === '' ? fileName : fileName.slice(0, -extension.length);
}

function interpreterOf(fileName: string): string | null {
  return INTERPRETERS[extname(fileName).toLowerCase()] ?? null;
}

/** The magic number of an ELF executable. */
const ELF = [0x7f, 0x45, 0x4c, 0x46];
/** Paths that need no quoting in a command. */
const PLAIN_PATH = /^[\w.+/-]+$/;

/**
 * Infers the command from an ELF header, then from a `#!` line, then from the extension. Null if none applies.
 * @param path the file to start, relative to its working directory
 * @param head the first bytes of the file
 */
export function commandFor(path: string, head: Uint8Array): string | null {
  const isProgram = ELF.every((byte, at) => head[at] === byte);
  if (isProgram) return PLAIN_PATH.test(path) ? `./${path}` : null;
  return shebangOf(head) ?? (extname(path).toLowerCase() === '.jar' ? 'java -jar' : interpreterOf(path));
}

const SHELLS: ReadonlySet<string> = new Set(['sh', 'bash', 'dash', 'ksh', 'zsh']);

/** With `-c`, the shell runs its argument, and the file is only data. */
const COMMAND_FLAG = /\s-\w*c(\s|$)/;

/**
 * Reports an encoding or line ending that is invisible in an editor but breaks the interpreter; null if there is none.
 */
export function encodingProblem(fileName: string, head: Uint8Array, command: string | null): string | null {
  const text = Buffer.from(head).toString('latin1');
  const save = `save ${fileName} as UTF-8 without a byte order mark, with Unix line endings (LF)`;
  const isScript = interpreterOf(fileName) !== null || /^..\0?#\0?!/s.test(text);
  if (/^(\xff\xfe|\xfe\xff)/.test(text) && isScript)
    return `the file is UTF-16 text, which interpreters cannot read: ${save}`;
  const program = command?.split(' ', 1)[0]?.split('/').at(-1) ?? '';
  const isRead = SHELLS.has(program) && !COMMAND_FLAG.test(command ?? '') && !text.includes('\0');
  if (text.startsWith('\xef\xbb\xbf#!') && (command === null || isRead))
    return `a byte order mark comes before its #! line, which makes that line invalid: ${save}`;
  if (isRead && text.startsWith('\xef\xbb\xbf'))
    return `${program} would read the byte order mark as part of the first command: ${save}`;
  if (isRead && /^[^\n]*\r\n/.test(text))
    return `the file has Windows line endings (CR LF), and ${program} reads the CR as part of each command: ${save}`;
  return null;
}

/**
 * The `input_size` field of the JSON parameters, or else their length in bytes; 0 without parameters. Returns null for
 * an invalid `input_size`, because a guessed size would run something that the caller did not request.
 */
export function inputSizeOf(json: string | null): number | null {
  if (json === null) return 0;
  const given = readField(json, 'input_size');
  if (given === null) return Buffer.byteLength(json);
  // An array or an object is no size, and may be too large to parse.
  return /^[[{]/.test(given) ? null : statedSizeOf(JSON.parse(given));
}
