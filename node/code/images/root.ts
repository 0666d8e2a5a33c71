/**
 * Writes the root file system of an image. Its files are hard links into the unpacked layers, so images share files on
 * disk and in the page cache, on any file system and without overlayfs. The file operations block, so the daemon runs
 * them in a worker thread.
 */
import { chmodSync, linkSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ArchiveError, quoted } from '../bundle/member.ts';
import { BLOCK_BYTES, readEntries } from './layer.ts';
import { type Directory, ImageTree } from './tree.ts';

export interface MountPoints {
  readonly directories: readonly string[];
  readonly files: readonly string[];
}

export interface RootRequest {
  /** The unpacked layers, the lowest first. */
  readonly layers: readonly string[];
  readonly workingDirectory: string;
  readonly mountPoints: MountPoints;
  /** The directory to write the root into. It must not exist yet. */
  readonly directory: string;
}

/** A path in the image must still fit in PATH_MAX when the cache directory is prepended. */
const MAX_PATH_BYTES = 3072;
const DIRECTORY_ENTRY_BYTES = 64;

/** Writes the root file system, and calls `onUsage` with each increase in disk usage. */
export function writeRoot(request: RootRequest, onUsage: (bytes: number) => void): void {
  const { layers, mountPoints } = request;
  const tree = new ImageTree();
  for (const layer of layers) tree.applyLayer(readEntries(layer));
  tree.makeDirectory(request.workingDirectory);
  for (const path of mountPoints.directories) tree.makeMountPoint(path, 'directory');
  for (const path of mountPoints.files) tree.makeMountPoint(path, 'file');

  // Each path is created once, in a directory that was created here, so nothing is written through a link.
  function write({ children }: Directory, inside: string): void {
    const directory = join(request.directory, inside);
    if (Buffer.byteLength(inside) > MAX_PATH_BYTES)
      throw new ArchiveError(`${quoted(inside)} in the image has too long a name`);
    mkdirSync(directory, 0o700);
    chmodSync(directory, 0o755);
    onUsage(BLOCK_BYTES + children.size * DIRECTORY_ENTRY_BYTES);
    for (const [name, node] of children) {
      const path = join(directory, name);
      if (node.kind === 'directory') write(node, join(inside, name));
      else if (node.kind === 'symlink') {
        onUsage(node.target.length < DIRECTORY_ENTRY_BYTES ? 0 : BLOCK_BYTES);
        symlinkSync(node.target, path);
      } else if (node.source === null) writeFileSync(path, '', { flag: 'wx', mode: 0o644 });
      else linkSync(join(layers[node.source[0]] as string, String(node.source[1])), path);
    }
  }
  write(tree.root, '/');
}
