/**
 * What is promised of sandboxes holds also where the launcher has to build each of them whole (`node/launcher/mount-template.c`),
 * because it may not enter what it has built before.
 */
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';

/** A service may be without this right (CAP_SYS_CHROOT in capabilities(7)). */
const UNDER = ['setpriv', '--bounding-set', '-sys_chroot'];

const isRoot = process.geteuid?.() === 0;
const [setpriv = '', ...args] = UNDER;
if (isRoot && spawnSync(setpriv, [...args, 'true']).status === 0) {
  process.env.TEST_LAUNCHER = `${UNDER.join(' ')} "$native"`;
  await import('./isolation/view.test.ts');
} else {
  const skip = 'only the launcher of root has a stage, and setpriv (util-linux) keeps it from that';
  test('sandboxes without a stage', { skip }, () => undefined);
}
