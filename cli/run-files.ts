/** The options for a run's input and output files, and the upload of its inputs. */
import { basename } from 'node:path';
import type { Command } from 'commander';
import type { Submission } from '../client/index.ts';
import { expected, isValid } from '../protocols/schema/check.ts';
import { RunPath } from '../protocols/schema/files.ts';
import type { ApiClient } from './api-client.ts';
import { collect } from './api-command.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { checkReadable, uploadFile } from './upload.ts';

type Input = NonNullable<Submission['inputs']>[number];

export interface FileFlags {
  readonly input?: readonly string[];
  readonly output?: readonly string[];
}

export const withFileOptions = (command: Command): Command =>
  command
    .option(
      '--input <name=path>',
      'stage a file as ./NAME; PATH may also be run:ID/OUTPUT or sha256:HASH; repeatable',
      collect,
    )
    .option('--output <path>', 'collect this file or directory after the run; repeatable', collect);

/** Uploads the input files and returns the request fields for files. All options are validated before any upload. */
export async function filesOf(
  client: ApiClient,
  flags: FileFlags,
): Promise<Pick<Submission, 'inputs' | 'outputs'>> {
  const outputs = flags.output?.map((path) => runPath('--output', path));
  const parsed = (flags.input ?? []).map(parseInput);
  for (const input of parsed) if ('path' in input) await checkReadable(input.path);
  const inputs: Input[] = [];
  for (const input of parsed)
    inputs.push(
      'path' in input ? { name: input.name, sha256: (await uploadFile(client, input.path)).sha256 } : input,
    );
  return { inputs: inputs.length === 0 ? undefined : inputs, outputs };
}

export function runPath(flag: string, written: string): string {
  const path = written.replace(/^\.\/|\/$/g, '');
  if (isValid(RunPath, path)) return path;
  throw new CliError(EXIT.USAGE, `${flag}: ${JSON.stringify(written)} must be ${expected(RunPath)}`);
}

function parseInput(written: string): Input | { readonly name: string; readonly path: string } {
  const at = written.indexOf('=');
  const source = written.slice(at + 1);
  const name = runPath('--input', at === -1 ? basename(written) : written.slice(0, at));
  const [, sha256] = /^sha256:(.+)$/.exec(source) ?? [];
  if (sha256 !== undefined) return { name, sha256 };
  const [, runId, output] = /^run:([^/]+)(?:\/(.+))?$/.exec(source) ?? [];
  return runId === undefined ? { name, path: source } : { name, run_id: runId, output };
}
