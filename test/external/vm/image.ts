/** Builds and caches a Debian disk image with systemd, Debian's kernel and the packages that the .deb recommends. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { USUAL_PATH } from '../../../node/base/os/search-path.ts';
import { writeFiles } from '../../support/builders/directories.ts';

const SUITE = 'bookworm';
const SYSTEM = ['systemd-sysv', 'udev', 'dbus', 'linux-image-amd64', 'libgc1'];
/** The test of network rules starts its own servers. */
const DATABASES = ['postgresql', 'python3-psycopg2', 'python3-redis', 'redis-server'];
/** The certificate authority for "Your first server". */
const OUTSIDE = ['pebble'];
const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'fsched-vm');

const FILES: Readonly<Record<string, string>> = {
  'etc/hostname': 'vm\n',
  'etc/fstab': 'share /mnt 9p trans=virtio,version=9p2000.L,msize=512000 0 0\n',
  'etc/postgresql-common/createcluster.d/none.conf': 'create_main_cluster = false\n',
  'etc/dpkg/dpkg.cfg.d/unsafe-io': 'force-unsafe-io\n',
  // A small initramfs boots faster under emulation.
  'etc/initramfs-tools/conf.d/modules': 'MODULES=list\n',
  'usr/share/initramfs-tools/modules.d/vm':
    'virtio_pci\nvirtio_blk\ncrc32c_generic\next4\n9p\n9pnet_virtio\n',
  'etc/systemd/system/vm-test.service': `[Unit]
Wants=dbus.service
RequiresMountsFor=/mnt
SuccessAction=poweroff-immediate
FailureAction=poweroff-immediate

[Service]
Type=exec
Environment=HOME=/root
ExecStart=/bin/sh -c 'exec sh /mnt/run.sh >/dev/ttyS1 2>&1'
`,
};

/** Returns the directory with `disk.img`, `vmlinuz` and `initrd.img`. Building it needs root. */
export function prepareImage(): string {
  const control = readFileSync(new URL('../../../packaging/debian/control', import.meta.url), 'utf8');
  const packages = [
    ...SYSTEM,
    ...DATABASES,
    ...OUTSIDE,
    ...(/^Recommends: (.*)$/m.exec(control)?.[1]?.split(', ') ?? []),
  ];
  const key = createHash('sha256')
    .update(JSON.stringify([packages, FILES]))
    .digest('hex');
  const directory = join(CACHE, `${SUITE}-${key.slice(0, 12)}`);
  if (existsSync(directory)) return directory;
  if (process.geteuid?.() !== 0) throw new Error(`building ${directory} needs root, for debootstrap`);
  const draft = `${directory}.partial`;
  rmSync(draft, { recursive: true, force: true });
  build(draft, packages);
  renameSync(draft, directory);
  return directory;
}

function build(directory: string, packages: readonly string[]): void {
  const root = join(directory, 'root');
  const env = {
    ...process.env,
    PATH: USUAL_PATH,
    LC_ALL: 'C',
    DEBIAN_FRONTEND: 'noninteractive',
    // The caller's temporary directory does not exist in the chroot.
    TMPDIR: '/tmp',
  };
  // Commands run in a mount namespace, so that an interrupted build leaves nothing mounted in the cache.
  const run = (...words: string[]) =>
    execFileSync('unshare', ['--mount', ...words], { env, stdio: ['ignore', 2, 2] });
  const mirror = process.env.DEBIAN_MIRROR;
  mkdirSync(root, { recursive: true });
  run('debootstrap', '--variant=minbase', SUITE, root, ...(mirror ? [mirror] : []));
  writeFiles(root, FILES);
  // The mirror's name must resolve in the chroot as it does outside.
  copyFileSync('/etc/hosts', join(root, 'etc/hosts'));
  run('chroot', root, 'apt-get', 'install', '--yes', '--no-install-recommends', ...packages);
  run('chroot', root, 'systemctl', 'disable', 'postgresql', 'redis-server');
  run('chroot', root, 'apt-get', 'clean');
  writeFileSync(join(root, 'etc/hosts'), '127.0.0.1 localhost vm\n');
  for (const name of ['vmlinuz', 'initrd.img']) copyFileSync(join(root, name), join(directory, name));
  run('mke2fs', '-q', '-t', 'ext4', '-d', root, join(directory, 'disk.img'), '16G');
  rmSync(root, { recursive: true });
}
