/** Runs the launcher's contract tests on the shipped arm64 build, as far as emulation allows. */
import { join } from 'node:path';
import { test } from 'node:test';
import { EMULATOR, whyNotEmulated } from '../support/qemu.ts';

const LAUNCHER = join(import.meta.dirname, '../../dist/launcher-arm64');

const skip = whyNotEmulated(LAUNCHER, 'install gcc-aarch64-linux-gnu');
if (skip === false) {
  process.env.TEST_LAUNCHER = `${EMULATOR} '${LAUNCHER}'`;
  await import('./node/worker/launcher/launcher-client.test.ts');
} else test('the launcher for arm64', { skip }, () => undefined);
