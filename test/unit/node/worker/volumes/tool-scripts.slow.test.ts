/** The scripts run outside the sandbox here, so that their `sync` and `rsync` can be replaced. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { causeIn } from '../../../../../node/worker/volumes/tool-errors.ts';
import { FLUSHED_BYTES, SCRIPTS } from '../../../../../node/worker/volumes/tool-scripts.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';

const PROGRAMS = {
  // Like the kernel, it reports the error only once.
  'bin/sync': 'case $2 in */from) exit;; esac; [ -e "$0.ran" ] && exit; : >"$0.ran"; echo EIO >&2; exit 1',
  'bin/cp': 'until [ -e "$(dirname "$0")/sync.ran" ]; do sleep 0.01; done',
  'bin/rsync': '',
};

for (const tool of ['pack', 'unpack', 'copy', 'mirrorRunning'] as const)
  test(`${tool} flushes while it writes, and fails if that does`, (t) => {
    const files = { 'from/large': 'a'.repeat(FLUSHED_BYTES + 1), 'to/.keep': '', 'tmp/.keep': '' };
    const root = directoryWith(t, { ...PROGRAMS, ...files });
    for (const name of Object.keys(PROGRAMS)) chmodSync(join(root, name), 0o755);
    execFileSync('tar', ['-cf', 'archive', 'large'], { cwd: join(root, 'from') });
    // Without the last flush, only one on the way can find the error.
    const script = SCRIPTS[tool]
      .replace(/ && sync -f \/to$/, '')
      .replace(/\/(?:from|to|tmp)\b/g, `${root}$&`);
    const { status, stderr } = spawnSync('timeout', ['60', 'sh', '-c', script], {
      env: { PATH: `${root}/bin:${process.env.PATH}` },
      encoding: 'utf8',
    });
    assert.deepEqual({ status, stderr }, { status: 1, stderr: 'EIO\n' });
  });

/** Returns the cause of the failure of a pass while the function runs, or null. */
function passWith(t: TestContext, rsyncError: string): string | null {
  const programs = { 'bin/sync': '', 'bin/rsync': `echo '${rsyncError}' >&2; exit 23` };
  const root = directoryWith(t, { ...programs, 'from/.keep': '', 'to/.keep': '', 'tmp/.keep': '' });
  for (const name of Object.keys(programs)) chmodSync(join(root, name), 0o755);
  const script = SCRIPTS.mirrorRunning.replace(/\/(?:from|to|tmp)\b/g, `${root}$&`);
  const { status, stderr } = spawnSync('sh', ['-c', script], {
    env: { PATH: `${root}/bin:${process.env.PATH}` },
    encoding: 'utf8',
  });
  return status === 0 ? null : causeIn(stderr);
}

test('a pass while the function runs survives files that vanish', (t) =>
  assert.equal(passWith(t, 'rsync: [sender] opendir "/from/d" failed: No such file or directory (2)'), null));

for (const error of ['Too many open files (24)', 'Cannot allocate memory (12)'])
  test(`it fails with a remedy if rsync 3.5 reports deep directories as "${error}"`, (t) => {
    const cause = passWith(t, `rsync: [sender] opendir "/from${'/d'.repeat(1020)}" failed: ${error}`);
    assert.match(cause ?? '', /^a path has over 1,000 nested directories: shorten it .{0,200}$/);
  });
