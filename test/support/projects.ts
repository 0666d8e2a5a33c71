/**
 * Helpers for test projects. The real package managers run in a project's directory, and then the project is deployed.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { openBundleFiles } from '../../node/code/bundle/files.ts';
import type { BuilderOptions } from '../../node/code/environments/builder.ts';
import { detectDependencies } from '../../node/code/environments/detect.ts';
import { directoryWith, type FileContents } from './builders/directories.ts';
import { buildOf } from './builds.ts';

export async function output(
  cwd: string,
  [program = '', ...words]: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<string> {
  const options = { cwd, env: { ...process.env, ...env }, maxBuffer: 1 << 26 };
  const { stdout } = await promisify(execFile)(program, words, options).catch((error) => {
    throw new Error(`${error.message}${error.stdout}`);
  });
  return stdout.trim();
}

/** The files that the author would commit. */
export function committedFiles(directory: string): FileContents {
  const paths = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(directory, join(entry.parentPath, entry.name)))
    .filter((path) => !/(?:^|\/)(?:node_modules|\.venv|__pycache__|plain)\//.test(path));
  return Object.fromEntries(paths.map((path) => [path, readFileSync(join(directory, path))]));
}

/**
 * Detects and builds the dependencies as a deployment does. Rejects with the detection error or with the log of the
 * failed build step.
 */
export async function deployed(t: TestContext, files: FileContents, entry: string, options: BuilderOptions) {
  const runtime = entry.endsWith('.py') ? 'python' : 'node';
  const code = directoryWith(t, files);
  const found = await detectDependencies(await openBundleFiles(code), { runtime, entry });
  if (!found.ok) throw new Error(found.error);
  const { warnings } = found.value ?? assert.fail('nothing is declared');
  const build = buildOf(t, runtime, files, options, entry);
  const environment = await build.install();
  return { code, environment, warnings, log: build.log.join('') };
}
