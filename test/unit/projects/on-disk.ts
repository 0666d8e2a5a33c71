/** Reads and bundles project files in a temporary directory. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { bundleCode, type ProjectFiles } from '../../../cli/projects/bundles.ts';
import { type LoadOptions, loadProject } from '../../../cli/projects/load.ts';
import type { Code } from '../../../cli/projects/plan.ts';

export type Files = Readonly<Record<string, string>>;

export function directoryWith(files: Files) {
  const directory = mkdtempDisposableSync(join(tmpdir(), 'fsched-project-'));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory.path, path)), { recursive: true });
    writeFileSync(join(directory.path, path), text);
  }
  return directory;
}

export const loadService = (directory: string, options: Partial<LoadOptions> = {}) =>
  loadProject(join(directory, 'serverless.yml'), {
    answers: new Map(),
    overridden: new Set(),
    asks: false,
    ...options,
  });

/** Returns the sorted paths of the files in the bundle for `code`. */
export async function filesOf(code: Code, project: ProjectFiles): Promise<string[]> {
  assert.ok(code.type === 'path');
  using scratch = directoryWith({});
  const archive = await bundleCode(code, project, scratch.path);
  const lines = execFileSync('tar', ['tvzf', archive], { encoding: 'utf8' }).split('\n');
  return lines.flatMap((line) => /^-.* (\S+)$/.exec(line)?.[1] ?? []).sort();
}

/** Returns the bundled files of the first function of the serverless.yml among `files`. */
export async function bundledFiles(files: Files): Promise<string[]> {
  using directory = directoryWith(files);
  const project = await loadService(directory.path);
  const [planned] = project.plan?.functions ?? [];
  assert.ok(planned);
  return await filesOf(planned.code, project);
}
