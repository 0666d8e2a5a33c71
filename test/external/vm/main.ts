/**
 * Installs the Debian package in a virtual machine and runs `guest/` there, under the shipped systemd unit:
 *
 *     npm run test:vm [-- PATTERN...]        only the tests whose file, class or name contains a pattern
 */
import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { compileProbe } from '../../support/network-matrix.ts';
import { installWeed } from '../../support/seaweedfs.ts';
import { prepareImage } from './image.ts';
import { requireQemu, runMachine, SMALL, USUAL } from './machine.ts';
import { sharePackage, shareScripts } from './share.ts';

requireQemu();
const image = prepareImage();
const share = mkdtempSync(join(tmpdir(), 'fsched-vm-'));
cpSync(join(import.meta.dirname, 'guest'), share, { recursive: true });
shareScripts(share, {
  'user-killer-host': join(import.meta.dirname, '../../unit/node/worker/user-killer-host.ts'),
  'network-guest': join(import.meta.dirname, 'network-guest.ts'),
});
cpSync(await installWeed(), join(share, 'weed'));
cpSync(join(import.meta.dirname, '../../../docs/start/first-server.md'), join(share, 'first-server.md'));
cpSync(join(import.meta.dirname, '../../../docs/operate/backup.md'), join(share, 'backup.md'));
compileProbe(join(share, 'network-probe'));
sharePackage(share);

const patterns = process.argv.slice(2);
const isSmall = (pattern: string): boolean => /paging/i.test(pattern);
const passed = join(share, 'passed');
let error: Error | undefined;
for (const machine of [SMALL, USUAL]) {
  const own = patterns.filter((pattern) => isSmall(pattern) === (machine === SMALL));
  if (own.length === 0 && patterns.length > 0) continue;
  rmSync(passed, { force: true });
  writeFileSync(join(share, 'selection.json'), JSON.stringify({ files: machine.files, patterns: own }));
  error = runMachine(image, share, machine);
  if (!existsSync(passed)) break;
}
if (existsSync(passed)) rmSync(share, { recursive: true });
else {
  process.stderr.write(
    `${error?.message ?? 'the tests failed'}: see console.log and journal.log in ${share}\n`,
  );
  process.exitCode = 1;
}
