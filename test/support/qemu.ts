/** Runs arm64 programs on other architectures, with the emulator from Debian's `qemu-user-static`. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';

export const EMULATOR = 'qemu-aarch64-static';

/** Returns why the arm64 build at `path` cannot be tested here, or false if it can. */
export function whyNotEmulated(path: string, instead: string): string | false {
  if (process.arch === 'arm64') return 'it is the one of this machine, which others test';
  if (!existsSync(path)) return `dist/ was built without it: ${instead}`;
  const { error } = spawnSync(EMULATOR, ['--version']);
  return error !== undefined && `${EMULATOR} is not installed`;
}
