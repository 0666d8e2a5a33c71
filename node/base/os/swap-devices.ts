/** Judges whether swap puts pages on a disk unencrypted. Whatever cannot be identified counts as such swap. */
import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { orNull } from '../lib/or-null.ts';
import { readProcFile as read } from './procfs.ts';

/** The prefixes of cryptsetup's device UUIDs. Its integrity and verity devices do not encrypt. */
const ENCRYPTED = /^CRYPT-(LUKS[12]|PLAIN)-/;

/** zswap does not matter here, because it writes its pages through to the devices. */
export function hasPlainSwap(proc: string, sys: string): boolean {
  const [, ...lines] = read(join(proc, 'swaps')).trim().split('\n');
  return lines.length === 0 || !lines.every((line) => orNull(() => isPrivate(deviceOf(line, sys))));
}

/** Returns the sysfs directory of the block device that a line of /proc/swaps uses. */
function deviceOf(line: string, sys: string): string {
  const [escaped = '', type] = line.split(/\s+/);
  const path = escaped.replace(/\\([0-7]{3})/g, (_, code) => String.fromCharCode(Number.parseInt(code, 8)));
  if (type === 'partition') return join(sys, 'class/block', basename(path));
  // See makedev(3) for the layout of a device number.
  const { dev } = statSync(path, { bigint: true });
  const major = (dev >> 8n) & 0xfffn;
  const minor = (dev & 0xffn) | ((dev >> 12n) & 0xffffff00n);
  return join(sys, 'dev/block', `${major}:${minor}`);
}

/** Whether the device is zram without a backing device, dm-crypt, or built only of such devices, as by LVM. */
function isPrivate(link: string): boolean {
  const device = realpathSync(link);
  if (existsSync(join(device, 'partition'))) return isPrivate(dirname(device));
  if (/^zram\d+$/.test(basename(device))) {
    const backing = join(device, 'backing_dev');
    return !existsSync(backing) || read(backing).trim() === 'none';
  }
  if (ENCRYPTED.test(read(join(device, 'dm/uuid')))) return true;
  const below = readdirSync(join(device, 'slaves'));
  return below.length > 0 && below.every((name) => isPrivate(join(device, 'slaves', name)));
}
