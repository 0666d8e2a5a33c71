/**
 * Repeats the sandbox tests with a launcher that is not permitted to enter its prebuilt mount template. The launcher
 * then has to build each sandbox from scratch.
 */
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';

/** Drops CAP_SYS_CHROOT (capabilities(7)), which a daemon that runs as a service may also lack. */
const UNDER = ['setpriv', '--bounding-set', '-sys_chroot'];

const isRoot = process.geteuid?.() === 0;
const [setpriv = '', ...args] = UNDER;
if (isRoot && spawnSync(setpriv, [...args, 'true']).status === 0) {
  process.env.TEST_LAUNCHER = `${UNDER.join(' ')} "$native"`;
  await import('./node/worker/isolation/view.slow.test.ts');
} else {
  const skip = 'needs root, whose launcher has a mount template, and setpriv (util-linux) to prevent that';
  test('the launcher builds sandboxes without a mount template', { skip }, () => undefined);
}
