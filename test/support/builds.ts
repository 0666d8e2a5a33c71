/** Runs the build program without a daemon or a sandbox. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { extract } from '../../node/code/bundle/extract.ts';
import { type BuilderOptions, openBuilder } from '../../node/code/environments/builder.ts';
import {
  type BuildStep,
  ENVIRONMENT_FILE,
  LOCK_FILE,
  type Runtime,
} from '../../protocols/schema/function.ts';
import { directoryWith, type FileContents } from './builders/directories.ts';

/**
 * Returns functions that run the build steps of a project. Each step gets new directories, as it would on another
 * node. A failed step rejects with its standard error.
 */
export function buildOf(
  t: TestContext,
  runtime: Runtime,
  files: FileContents,
  options: BuilderOptions,
  entry = runtime === 'python' ? 'app.py' : 'app.js',
) {
  const log: string[] = [];
  const run = async (stage: BuildStep['stage'], inputs: FileContents): Promise<string> => {
    const workDirectory = directoryWith(t, inputs);
    const command = (await openBuilder(options)).command({
      step: { stage, runtime, platform: options.runtimes[runtime]?.platform ?? '' },
      entry,
      codeDirectory: directoryWith(t, files),
      workDirectory,
    });
    assert.ok(command.ok, command.ok ? '' : command.error);
    const [program, ...words] = command.value.words;
    const { stdout, stderr } = await promisify(execFile)(program, words, { env: command.value.variables });
    assert.equal(stdout, '');
    log.push(stderr);
    return workDirectory;
  };
  const resolve = async (): Promise<string> =>
    readFileSync(join(await run('resolve', {}), LOCK_FILE), 'utf8');
  /** Returns the unpacked environment. */
  const install = async (lock?: string): Promise<string> => {
    const blobPath = join(await run('install', { [LOCK_FILE]: lock ?? (await resolve()) }), ENVIRONMENT_FILE);
    const directory = join(directoryWith(t), 'environment');
    await extract({ blobPath, fileName: ENVIRONMENT_FILE, directory }, () => undefined);
    return directory;
  };
  return { resolve, install, log };
}
