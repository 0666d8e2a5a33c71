/** What the archive readers have in common: the formats, a member as it is stored, and the limits of a bundle. */

export type ArchiveFormat = 'tar' | 'zip';

/** Returns the archive format that the file name indicates, or null if the file is not an archive. */
export function formatOf(fileName: string): ArchiveFormat | null {
  if (/\.zip$/i.test(fileName)) return 'zip';
  return /\.(?:tar|tar\.gz|tgz)$/i.test(fileName) ? 'tar' : null;
}

/** A member before validation. Its content must be read before the next member is requested. */
export interface ArchiveMember {
  readonly name: string;
  readonly kind: 'file' | 'directory' | 'symlink' | 'hardlink' | 'special';
  readonly isExecutable: boolean;
  readonly mtime: Date;
  /** The link's target. Empty unless the member is a link. */
  readonly target: string;
  readonly content: AsyncIterable<Uint8Array>;
}

export interface ArchiveLimits {
  readonly maxBytes: number;
  readonly maxMembers: number;
  readonly maxDepth: number;
}

export const BUNDLE_LIMITS: ArchiveLimits = { maxBytes: 8 * 1024 ** 3, maxMembers: 250_000, maxDepth: 64 };
export const MAX_PATH_LENGTH = 1024;

/** A fault of the archive, or of the directory being packed. */
export class ArchiveError extends Error {}

export const quoted = (name: string): string => JSON.stringify(name.slice(0, 200));

export const tooLarge = ({ maxBytes }: ArchiveLimits): ArchiveError =>
  new ArchiveError(`the archive has more than ${maxBytes / 1024 ** 2} MiB unpacked`);

/** Describes an error thrown while unpacking. Returns null if a system call failed, which is a fault of the node. */
export function archiveFaultOf(error: unknown): string | null {
  if (error instanceof ArchiveError) return error.message;
  if (error instanceof Error && 'syscall' in error) return null;
  return `the archive can't be read: ${error instanceof Error ? error.message : String(error)}`;
}
