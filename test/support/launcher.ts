/**
 * The launcher with which tests start programs. To use another launcher, set TEST_LAUNCHER before loading the tests.
 * Its value is a shell command in which `$native` is the native launcher.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { LauncherClient } from '../../node/worker/launcher/launcher-client.ts';
import { openLauncher } from '../../node/worker/launcher/open-launcher.ts';
import { silentLogger } from './silent-logger.ts';

const { TEST_LAUNCHER: command } = process.env;

/** Whether the launcher runs under qemu-user(1), which does not pass every system call on to the kernel. */
export const IS_EMULATED = command?.startsWith('qemu-') === true;

export const LAUNCHER_PATH = await pathOf(command);

/** Returns a launcher that ends with the test. */
export function launcherFor(t: Pick<TestContext, 'after'>): LauncherClient {
  const launcher = new LauncherClient(LAUNCHER_PATH, silentLogger);
  t.after(() => launcher[Symbol.asyncDispose]());
  return launcher;
}

/** A launcher for tests that change no thread's priority or affinity. */
export const IDLE_LAUNCHER = { setAttributes: () => undefined, setAffinity: () => undefined };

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
