/** Compiles a standard library that was installed without bytecode. A function cannot write there itself. */
import { execFile } from 'node:child_process';
import { access, constants } from 'node:fs/promises';
import { promisify } from 'node:util';
import { succeeds } from '../../../base/lib/or-null.ts';
import { USUAL_PATH } from '../../../base/os/search-path.ts';
import type { Installation } from '../types.ts';

const SKIPPED = '/python3[^/]*/(test|site-packages)/';

export const libraryCommand = (executable: string, library: string): string[] => [
  executable,
  ...['-I', '-m', 'compileall', '-qq', '-x', SKIPPED, library],
];

/** Never rejects. This needs no sandbox, because it reads only the operator's files. */
export async function compileLibrary(
  { executable, uncompiledLibrary: library }: Installation,
  signal: AbortSignal,
): Promise<void> {
  if (library === undefined || !(await succeeds(access(library, constants.W_OK)))) return;
  const words = ['-c', 'umask 022 && exec nice -n 19 "$@"', 'sh', ...libraryCommand(executable, library)];
  await succeeds(promisify(execFile)('/bin/sh', words, { cwd: '/', env: { PATH: USUAL_PATH }, signal }));
}
