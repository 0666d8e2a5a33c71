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
import { compileProbe } from '../../support/network-matrix.ts';
import { installWeed } from '../../support/seaweedfs.ts';
import { prepareImage } from './image.ts';
import { requireQemu, runMachine } from './machine.ts';

requireQemu();
const image = prepareImage();
const share = mkdtempSync(join(tmpdir(), 'fsched-vm-'));
cpSync(join(import.meta.dirname, 'guest'), share, { recursive: true });
buildSync({
  entryPoints: {
    'user-killer-host': join(import.meta.dirname, '../../unit/node/worker/user-killer-host.ts'),
    'network-guest': join(import.meta.dirname, 'network-guest.ts'),
  },
  outdir: share,
  outExtension: { '.js': '.mjs' },
  banner: { js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url);" },
  // Only the inspection of a test cluster needs it.
  external: ['*/unauthenticated-requests.ts', '*/key-file.ts'],
  bundle: true,
  platform: 'node',
  format: 'esm',
});
cpSync(await installWeed(), join(share, 'weed'));
cpSync(join(import.meta.dirname, '../../../docs/start/first-server.md'), join(share, 'first-server.md'));
cpSync(join(import.meta.dirname, '../../../docs/operate/backup.md'), join(share, 'backup.md'));
compileProbe(join(share, 'network-probe'));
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
