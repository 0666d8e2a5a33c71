/**
 * Runs the same sandbox tests where the launcher may not enter its prebuilt mount template, and so has to build each
 * sandbox from scratch.
 */
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';

/** A service may lack this capability (CAP_SYS_CHROOT in capabilities(7)). */
const UNDER = ['setpriv', '--bounding-set', '-sys_chroot'];

const isRoot = process.geteuid?.() === 0;
const [setpriv = '', ...args] = UNDER;
if (isRoot && spawnSync(setpriv, [...args, 'true']).status === 0) {
  process.env.TEST_LAUNCHER = `${UNDER.join(' ')} "$native"`;
  await import('./isolation/view.test.ts');
} else {
  const skip = 'only the launcher of root has a stage, and setpriv (util-linux) keeps it from that';
  test('sandboxes without a mount template', { skip }, () => undefined);
}
