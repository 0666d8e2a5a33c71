/** Starts the built runtimes as the worker does, but without a sandbox. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { searchPathOf, USUAL_PATH } from '../../../node/os/search-path.ts';
import { handlerCommand, scriptCommand } from '../../../node/runtimes/command.ts';
import { findRuntimes } from '../../../node/runtimes/installed.ts';
import { decodeResponse, encodeCall } from '../../../node/runtimes/protocol.ts';

export type Files = Readonly<Record<string, string>>;

interface Options {
  /** One call for each. */
  readonly events?: readonly (string | null)[];
  readonly name?: string;
  readonly dependencies?: Files;
  readonly environment?: Readonly<Record<string, string>>;
  readonly isScript?: boolean;
}

export const runtimes = await findRuntimes({ searchPath: searchPathOf(process.env) });

function write(directory: string, files: Files): string {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), content, { mode: 0o755 });
  }
  return directory;
}

function splitResponses(bytes: Buffer) {
  const responses = [];
  for (let start = 0; start < bytes.length; ) {
    const newline = bytes.indexOf('\n', start);
    const end = newline + 1 + Number(bytes.toString('latin1', start, newline).split(' ')[2]);
    const decoded = decodeResponse(bytes.subarray(start, end), `call-${responses.length}`);
    if (!decoded.ok) assert.fail(decoded.error);
    responses.push(decoded.value);
    start = end;
  }
  return {
    values: responses.flatMap((each) => ('value' in each ? Buffer.from(each.value).toString() : [])),
    exceptions: responses.flatMap((each) => ('exception' in each ? each.exception : [])),
  };
}

/** The first file has the handler. `output` is what the function wrote to ./output. */
export async function run(
  files: Files,
  { events = [null], name = 'handler', dependencies, environment, isScript }: Options = {},
) {
  const [file = ''] = Object.keys(files);
  const kind = file.endsWith('.py') ? 'python' : 'node';
  const cwd = write(mkdtempSync(join(tmpdir(), 'fsched runtime-')), { response: '', output: '' });
  try {
    const code = {
      runtime: runtimes[kind] ?? assert.fail(`${kind} is not installed`),
      codeDirectory: write(join(cwd, 'code'), files),
      environmentDirectory: dependencies ? write(join(cwd, 'environment'), dependencies) : null,
    };
    const responsePath = join(cwd, 'response');
    const { words, variables } = isScript
      ? scriptCommand({ ...code, kind })
      : handlerCommand({
          ...code,
          handler: { runtime: kind, file, name },
          responsePath,
          function: { name: 'demo', version: 3, memoryBytes: 128 * 1024 ** 2 },
        });
    const child = spawn(words[0], [...words.slice(1), ...(isScript ? [join('code', file)] : [])], {
      cwd,
      env: { PATH: USUAL_PATH, LANG: 'C.UTF-8', ...variables, ...environment },
      timeout: 60_000,
    });
    const deadlineMs = Date.now() + 600_000;
    child.stdin.on('error', () => {});
    child.stdin.end(
      events
        .map((event, index) =>
          encodeCall({ id: `call-${index}`, deadlineMs, event, traceparent: index ? null : 'trace' }),
        )
        .join(''),
    );
    const [stdout, stderr, [status]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'close'),
    ]);
    const output = readFileSync(join(cwd, 'output'), 'utf8');
    return { stdout, stderr, status, output, ...splitResponses(readFileSync(responsePath)) };
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}

export async function returnValue(files: Files, options?: Options): Promise<unknown> {
  const { values, exceptions, stderr, status } = await run(files, options);
  assert.equal(status, 0, exceptions[0]?.stack ?? stderr);
  return JSON.parse(values.join());
}

/** One event for each of `count` cases: 0, 1, 2 and so on. */
export const numbered = (count: number): string[] =>
  Array.from({ length: count }, (_, index) => String(index));
