/** Reads and bundles project files in a temporary directory. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { type LoadOptions, loadProject } from '../../../../cli/projects/deploy/load.ts';
import { bundleCode } from '../../../../cli/projects/packaging/bundles.ts';
import { type FileContents, scratch } from '../../../support/builders/directories.ts';

export type Files = Readonly<Record<string, string>>;

export const loadService = (directory: string, options: Partial<LoadOptions> = {}) =>
  loadProject(join(directory, 'serverless.yml'), {
    answers: new Map(),
    overridden: new Set(),
    asks: false,
    ...options,
  });

/** Returns the texts of an archive's files by their paths. */
export function contentsOf(archive: string): Files {
  using directory = scratch({});
  execFileSync('tar', ['xzf', archive, '-C', directory.path]);
  const entries = readdirSync(directory.path, { recursive: true, withFileTypes: true });
  const paths = entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name));
  return Object.fromEntries(
    paths.map((path) => [relative(directory.path, path), readFileSync(path, 'utf8')]),
  );
}

/** Returns the bundled files of the first function of the serverless.yml among `files`. */
export async function bundledFiles(files: FileContents): Promise<string[]> {
  using directory = scratch(files);
  const project = await loadService(directory.path);
  const [planned] = project.plan?.functions ?? [];
  assert.ok(planned?.code.type === 'path');
  using output = scratch({});
  return Object.keys(contentsOf(await bundleCode(planned.code, project, output.path))).sort();
}
