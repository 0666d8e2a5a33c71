/**
 * The launcher with which tests start programs. To use another launcher, set TEST_LAUNCHER before loading the tests.
 * Its value is either `none`, or a shell command in which `$native` is the native launcher.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openLauncher } from '../../node/worker/launcher/open-launcher.ts';
import { silentLogger } from './silent-logger.ts';

const { TEST_LAUNCHER: command } = process.env;

/** Whether the launcher runs under qemu-user(1), which does not pass every system call on to the kernel. */
export const IS_EMULATED = command?.startsWith('qemu-') === true;

/** The launcher's path, or null if programs are spawned directly from this process. */
export const LAUNCHER_PATH = command === 'none' ? null : await pathOf(command);

async function pathOf(command: string | undefined): Promise<string> {
  const opened = await openLauncher({ folder: join(tmpdir(), 'fsched-launcher') }, silentLogger);
  assert.ok(opened.ok, opened.ok ? '' : opened.error);
  await using native = opened.value;
  return command === undefined ? native.path : scriptOf(`native='${native.path}'\nexec ${command}`);
}

/** Wraps shell commands in a script, because a launcher is started by its path and without arguments. */
export function scriptOf(lines: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'fsched-test-launcher-'));
  process.once('exit', () => rmSync(folder, { recursive: true }));
  const path = join(folder, 'launcher');
  writeFileSync(path, `#!/bin/sh\n${lines}\n`, { mode: 0o755 });
  return path;
}
