/**
 * Installs the Debian package in a virtual machine and runs `guest/` there, under the shipped systemd unit:
 *
 *     npm run test:vm [-- PATTERN]        only the tests whose names match
 *
 * QEMU runs in software emulation, without a network device, and discards all changes to the cached disk.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { prepareImage } from './image.ts';

const QEMU = 'qemu-system-x86_64';
const TIMEOUT_MS = 60 * 60_000;

if (process.arch !== 'x64' || spawnSync(QEMU, ['--version']).status !== 0)
  throw new Error('test:vm needs an x86-64 host and the packages qemu-system-x86, debootstrap and e2fsprogs');

const image = prepareImage();
const share = mkdtempSync(join(tmpdir(), 'fsched-vm-'));
cpSync(join(import.meta.dirname, 'guest'), share, { recursive: true });
writeFileSync(join(share, 'pattern'), process.argv[2] ?? '');
execFileSync(process.execPath, [join(import.meta.dirname, '../../packaging/debian.mjs'), share], {
  env: { ...process.env, FSCHED_DEB_COMPRESSION: 'none' },
  stdio: 'inherit',
});

const kernelOptions =
  'root=/dev/vda rw console=ttyS0 quiet panic=-1 mitigations=off systemd.unit=vm-test.service';
const { error } = spawnSync(
  QEMU,
  [
    ...[
      '-accel',
      'tcg',
      '-smp',
      '2',
      '-m',
      '3072',
      '-nodefaults',
      '-nic',
      'none',
      '-display',
      'none',
      '-no-reboot',
    ],
    ...['-kernel', join(image, 'vmlinuz'), '-initrd', join(image, 'initrd.img'), '-append', kernelOptions],
    ...['-drive', `file=${join(image, 'disk.img')},format=raw,if=virtio,snapshot=on`],
    ...['-virtfs', `local,path=${share},mount_tag=share,security_model=none`],
    ...['-serial', `file:${join(share, 'console.log')}`, '-serial', 'stdio'],
  ],
  { stdio: ['ignore', 'inherit', 'inherit'], timeout: TIMEOUT_MS },
);

if (existsSync(join(share, 'passed'))) rmSync(share, { recursive: true });
else {
  process.stderr.write(
    `${error?.message ?? 'the tests failed'}: see console.log and journal.log in ${share}\n`,
  );
  process.exitCode = 1;
}
