/**
 * Installs the Debian package in a virtual machine and runs `guest/` there, under the shipped systemd unit:
 *
 *     npm run test:vm [-- PATTERN...]        only the tests whose file, class or name contains a pattern
 */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { prepareImage } from './image.ts';
import { requireQemu, runMachine } from './machine.ts';

requireQemu();
const image = prepareImage();
const share = mkdtempSync(join(tmpdir(), 'fsched-vm-'));
cpSync(join(import.meta.dirname, 'guest'), share, { recursive: true });
buildSync({
  entryPoints: [join(import.meta.dirname, '../../unit/node/worker/user-killer-host.ts')],
  outfile: join(share, 'user-killer-host.mjs'),
  bundle: true,
  platform: 'node',
  format: 'esm',
});
writeFileSync(join(share, 'patterns.json'), JSON.stringify(process.argv.slice(2)));
execFileSync(process.execPath, [join(import.meta.dirname, '../../../packaging/debian.mjs'), share], {
  env: { ...process.env, FSCHED_DEB_COMPRESSION: 'none' },
  stdio: 'inherit',
});

const error = runMachine(image, share);
if (existsSync(join(share, 'passed'))) rmSync(share, { recursive: true });
else {
  process.stderr.write(
    `${error?.message ?? 'the tests failed'}: see console.log and journal.log in ${share}\n`,
  );
  process.exitCode = 1;
}
