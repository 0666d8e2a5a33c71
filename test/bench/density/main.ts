/**
 * Measures the memory of idle pandas, Django and Express functions beside 0.6.0, and the cost of their wakes. It runs
 * as root, and downloads those libraries:
 *
 *     npm run bench -- density
 *
 * It changes no swap setting. Unless this machine has systemd and swap, it measures in the guest of `test:vm`.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { dirname, join } from 'node:path';
import { readSwap } from '../../../node/base/os/swap.ts';
import { prepareImage } from '../../external/vm/image.ts';
import { requireQemu, runMachine } from '../../external/vm/machine.ts';
import { sharePackage, shareScripts } from '../../external/vm/share.ts';
import { buildRelease } from '../../release/compat/checkout.ts';
import { BUNDLE } from '../../support/daemon-process.ts';
import { temporaryDirectory } from '../processes.ts';
import { packApps } from './apps.ts';

const RELEASE_0_6_0 = '92d7a418';
const MEASURE = join(import.meta.dirname, 'measure.ts');
const IN_GUEST = `set -e
dpkg --install /mnt/fsched_*.deb >/dev/null
systemctl stop fsched
fallocate -l 2G /swapfile && chmod 600 /swapfile && mkswap --quiet /swapfile && swapon /swapfile
cp -r /mnt/baseline /opt/baseline && ln -s /usr/lib/fsched/node_modules /opt/baseline/
/usr/lib/fsched/bin/node /mnt/measure.mjs /mnt /usr/lib/fsched/dist/fsched.js /opt/baseline/dist/fsched.js
touch /mnt/passed
`;

function measureInGuest(share: string, baseline: string): void {
  for (const name of ['dist', 'package.json'])
    cpSync(join(dirname(baseline), '..', name), join(share, 'baseline', name), { recursive: true });
  shareScripts(share, { measure: MEASURE });
  sharePackage(share);
  writeFileSync(join(share, 'run.sh'), IN_GUEST);
  const image = prepareImage();
  console.log(
    'In a guest with an emulated CPU and a swap file. Its counts are real, but its times mean little.',
  );
  assert.ifError(runMachine(image, share, { memoryMib: 3072, cpus: '2' }));
  assert.ok(existsSync(join(share, 'passed')), 'the measurement failed');
}

const canPage = existsSync('/run/systemd/system') && readSwap('/sys/fs/cgroup/system.slice').ok;
if (!canPage) requireQemu();
await using stack = new AsyncDisposableStack();
const share = await temporaryDirectory(stack, 'density');
const baseline = await buildRelease(RELEASE_0_6_0, await temporaryDirectory(stack, 'baseline'));
packApps(share);
if (canPage) {
  console.log(`On this machine and its swap: ${cpus().length} x ${cpus()[0]?.model}`);
  execFileSync(process.execPath, [MEASURE, share, BUNDLE, baseline], { stdio: 'inherit' });
} else measureInGuest(share, baseline);
