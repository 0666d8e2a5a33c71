/**
 * The sandbox for a container image. The image is the root, and may be read-only, so everything else needs a mount point in it.
 * The only host files exposed are fsched's own programs and the name resolver's configuration.
 */
import { IMAGE_WORK_DIRECTORY } from '../../../protocols/schema/oci-image.ts';
import type { MountPoints } from '../../code/images/root.ts';
import { PROGRAM_DIRECTORY } from '../../code/runtimes/programs.ts';
import { showFiles } from './layer-view.ts';
import type { RunAccess } from './types.ts';

/** Where programs find their secrets. */
export const SHOWN_SECRETS = '/run/secrets';
export const SHOWN_PROGRAMS = '/.fsched/bin';
/** Must equal IMAGE_OUTSIDE in mounts.c. */
const OLD_ROOT = '/.fsched/outside';

/**
 * Returns the mount points that a sandbox needs inside an image.
 * @param workRoot the parent of the run directories, which the sandbox shows at the same path
 */
export const imageMountPoints = (workRoot: string): MountPoints => ({
  directories: [
    ...['/proc', '/dev', '/tmp', '/var/tmp', SHOWN_SECRETS, workRoot],
    ...[SHOWN_PROGRAMS, IMAGE_WORK_DIRECTORY, OLD_ROOT],
  ],
  files: ['/etc/passwd', '/etc/group', '/etc/hosts', '/etc/resolv.conf'],
});

/**
 * Returns the sandbox options that mount an image in place of the node's system directories. No option is derived from
 * the image's contents.
 */
export function showImage(
  { root, workDirectory }: NonNullable<RunAccess['image']>,
  access: RunAccess,
  network: boolean,
): string[] {
  return [
    ...showFiles(root, '/', access),
    ...['--proc', '/proc', '--dev', '/dev'],
    ...['--ro-bind-try', PROGRAM_DIRECTORY, SHOWN_PROGRAMS, '--bind', workDirectory, IMAGE_WORK_DIRECTORY],
    ...['/etc/hosts', ...(network ? ['/etc/resolv.conf'] : [])].flatMap((path) =>
      access.replaced?.[path] === undefined ? ['--ro-bind-try', path, path] : [],
    ),
    ...['--remount-ro', '/dev'],
    ...(access.layers === undefined ? ['--remount-ro', '/'] : ['--writable-root']),
  ];
}
