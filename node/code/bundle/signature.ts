/**
 * Identifies an archive by its first bytes. The extension is unreliable: browsers decompress downloads, and
 * `tar -cf x.zip` writes a plain tar.
 */
import { open } from 'node:fs/promises';
import { ArchiveError, type ArchiveFormat } from './member.ts';

const USTAR_OFFSET = 257;
/** Signatures of unsupported formats, in hexadecimal. */
const UNSUPPORTED = {
  xz: 'fd377a585a00',
  bzip2: '425a68',
  zstd: '28b52ffd',
  '7z': '377abcaf271c',
  RAR: '526172211a07',
};

/**
 * Returns the format that the file's first bytes indicate, or null if there is no signature (a V7 tar, or a zip with a
 * prefix). Throws `ArchiveError` for an unsupported format.
 */
export async function readSignature(path: string): Promise<ArchiveFormat | 'gzip' | null> {
  await using file = await open(path);
  const { buffer } = await file.read(Buffer.alloc(USTAR_OFFSET + 5));
  const start = buffer.toString('hex', 0, 6);
  if (start.startsWith('1f8b')) return 'gzip';
  if (start.startsWith('504b0304')) return 'zip';
  if (buffer.toString('latin1', USTAR_OFFSET) === 'ustar') return 'tar';
  for (const [name, signature] of Object.entries(UNSUPPORTED))
    if (start.startsWith(signature))
      throw new ArchiveError(
        `the archive is in ${name} format, which is not supported: pack it as .tar.gz or .zip`,
      );
  return null;
}
