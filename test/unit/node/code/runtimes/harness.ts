/** Starts the built runtimes as the worker does, but without a sandbox. */

import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex, Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { searchPathOf, USUAL_PATH } from '../../../../../node/base/os/search-path.ts';
import {
  CALLS_DESCRIPTOR,
  type Call,
  encodeCall,
  type HandlerResponse,
  RESPONSES_DESCRIPTOR,
} from '../../../../../node/code/runtimes/protocol.ts';
import { LANGUAGES } from '../../../../../node/code/runtimes/registry.ts';
import { Session } from '../../../../../node/worker/process/session.ts';
import { replayFrames } from '../../../../../node/worker/workspace/replay-frames.ts';
import { writeFiles } from '../../../../support/builders/directories.ts';
import { HANG_MS } from '../../../../support/eventually.ts';
import { findRuntimes } from '../../../../support/runtimes.ts';

export type Files = Readonly<Record<string, string>>;

interface Options {
  /** The harness makes one call for each event. */
  readonly events?: readonly (string | null)[];
  /** Whether the frames travel through the pipes of a resident process. @default true for several events */
  readonly isResident?: boolean;
  /** How many calls a resident process receives at once. @default 1 */
  readonly concurrency?: number;
  /** The id of every call, as for the attempts of one run. By default, each call has its own. */
  readonly callId?: string;
  readonly name?: string;
  readonly dependencies?: Files;
  readonly environment?: Readonly<Record<string, string>>;
  readonly isScript?: boolean;
  readonly revision?: number;
  /** The variables of the first call. */
  readonly callVariables?: Readonly<Record<string, string>>;
}

export const runtimes = await findRuntimes({ searchPath: searchPathOf(process.env) });

const write = (directory: string, files: Files): string => writeFiles(directory, files, 0o755);

const DEADLINE_MS = Date.now() + 600_000;

/** Sends `concurrency` calls and then one for each response. Ends the input after the last or at `retire`. */
function converse(child: ChildProcess, calls: Call[], concurrency: number): HandlerResponse[] {
  const input = (child.stdio.at(CALLS_DESCRIPTOR) as Duplex).on('error', () => {}).resume();
  const responses: HandlerResponse[] = [];
  const session = new Session(
    { tenant: 'default' },
    {
      onReady() {},
      onOutput() {},
      onRetire: () => void calls.splice(0),
      onFault({ error }) {
        responses.push({ exception: error });
        input.end();
      },
    },
  );
  const submitNext = (): void => {
    const call = calls.shift();
    if (call === undefined) input.end();
    else
      session.submit({
        ...call,
        onSend: () => DEADLINE_MS,
        onOutput() {},
        onLost() {},
        onResponse(response) {
          responses.push(response);
          submitNext();
        },
      });
  };
  session.connect({ send: (frame) => input.write(frame), drainOutput() {}, unreadBytes: () => 0 });
  child.stdio.at(RESPONSES_DESCRIPTOR)?.on('data', (bytes) => session.onResponse(bytes));
  for (let sent = 0; sent < concurrency; sent++) submitNext();
  return responses;
}

/** Runs the handler in the first of `files`. In the result, `output` is what the function wrote to ./output. */
export async function run(
  files: Files,
  {
    events = [null],
    isResident = events.length > 1,
    concurrency = 1,
    name = 'handler',
    dependencies,
    environment,
    isScript,
    callId,
    callVariables,
    revision = 2,
  }: Options = {},
) {
  const [file = ''] = Object.keys(files);
  const kind = file.endsWith('.py') ? 'python' : 'node';
  const cwd = write(mkdtempSync(join(tmpdir(), 'fsched runtime-')), { response: '', output: '' });
  try {
    const code = {
      codeDirectory: write(join(cwd, 'code'), files),
      environmentDirectory: dependencies ? write(join(cwd, 'environment'), dependencies) : null,
      revision,
    };
    const responsePath = isResident ? null : join(cwd, 'response');
    const language = LANGUAGES[kind];
    const installed = runtimes[kind] ?? assert.fail(`${kind} is not installed`);
    const command = language.handlerCommand({
      ...code,
      interpreter: { language, installed },
      handler: { runtime: kind, file, name },
      responsePath,
      isNetworkShared: false,
      function: { name: 'demo', version: 3, memoryBytes: 128 * 1024 ** 2 },
    });
    assert.ok(command.ok);
    const { words, variables } = isScript ? language.scriptCommand(installed, code) : command.value;
    const child = spawn(words[0], [...words.slice(1), ...(isScript ? [join('code', file)] : [])], {
      cwd,
      env: { PATH: USUAL_PATH, LANG: 'C.UTF-8', ...variables, ...environment },
      stdio: isResident ? ['ignore', 'pipe', 'pipe', 'ignore', 'ignore', 'pipe', 'pipe'] : 'pipe',
      timeout: HANG_MS,
    });
    const calls = events.map((event, index) => ({
      id: callId ?? `call-${index}`,
      event: Buffer.from(event ?? '{}'),
      traceparent: index ? undefined : 'trace',
      variables: index ? undefined : callVariables,
    }));
    const responses: (HandlerResponse | null)[] = isResident ? converse(child, calls, concurrency) : [];
    child.stdin?.on('error', () => {}).end(Buffer.concat(calls.map((call) => encodeCall(call, DEADLINE_MS))));
    const [stdout, stderr, [status]] = await Promise.all([
      text(child.stdout as Readable),
      text(child.stderr as Readable),
      once(child, 'close'),
    ]);
    if (responsePath !== null)
      responses.push(await replayFrames([readFileSync(responsePath)], callId ?? 'call-0', 'default'));
    return {
      stdout,
      stderr,
      status,
      output: readFileSync(join(cwd, 'output'), 'utf8'),
      responses: responses.filter((each) => each !== null),
      values: responses.flatMap((each) =>
        each && 'value' in each ? Buffer.from(each.value).toString() : [],
      ),
      exceptions: responses.flatMap((each) => (each && 'exception' in each ? each.exception : [])),
    };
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
