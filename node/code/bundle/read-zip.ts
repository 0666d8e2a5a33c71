/** Streams the members of a zip archive. */
import { isUtf8 } from 'node:buffer';
import { text } from 'node:stream/consumers';
import { crc32 } from 'node:zlib';
import { type Entry, getFileNameLowLevel, openPromise, validateFileName, type ZipFile } from 'yauzl';
import { ArchiveError, type ArchiveMember, MAX_PATH_LENGTH, quoted } from './member.ts';

const UTF8_FLAG = 0x800;
const FILE_TYPE = 0o170000;
const KINDS = new Map<number, ArchiveMember['kind']>([
  [0, 'file'],
  [0o100000, 'file'],
  [0o040000, 'directory'],
  [0o120000, 'symlink'],
]);
/** The supported compression methods: Stored and Deflate. */
const METHODS: readonly number[] = [0, 8];
/**
 * Matches a name that was probably decoded with the wrong code page. A zip does not name its code page, so the
 * default, 437, is used. Western Windows (850) has the same letters. Names in other code pages decode to symbols, to
 * long runs of accented letters or, for katakana, to an â as every other letter.
 */
const MISREAD_NAME = /[^ -~À-ÖØ-öø-ÿªº°]|[^ -~]{4}|â.â/;

export async function* readZip(path: string): AsyncGenerator<ArchiveMember> {
  const zip = await openPromise(path, { lazyEntries: true, decodeStrings: false });
  try {
    for await (const entry of zip.eachEntry()) {
      const name = nameOf(entry);
      // Zero unless the archive was made on Unix.
      const mode = entry.externalFileAttributes >>> 16;
      const kind = name.endsWith('/') ? 'directory' : (KINDS.get(mode & FILE_TYPE) ?? 'special');
      const content = contentOf(zip, entry, name);
      if (kind === 'symlink' && entry.uncompressedSize > MAX_PATH_LENGTH)
        throw new ArchiveError(
          `the target of the link ${quoted(name)} is longer than ${MAX_PATH_LENGTH} bytes`,
        );
      const target = kind === 'symlink' ? await text(content) : '';
      // A DOS time has no zone. UTC gives every node the same result.
      const mtime = entry.getLastModDate({ timezone: 'UTC' });
      yield { name, kind, isExecutable: (mode & 0o100) !== 0, mtime, target, content };
    }
  } finally {
    zip.close();
  }
}

/**
 * Decodes an entry's name. macOS writes UTF-8 without setting the UTF-8 flag, and PowerShell separates path components
 * with backslashes.
 */
function nameOf({ fileNameRaw, extraFields }: Entry): string {
  const name = getFileNameLowLevel(isUtf8(fileNameRaw) ? UTF8_FLAG : 0, fileNameRaw, extraFields, false);
  const isGuessed = !isUtf8(fileNameRaw) && name === getFileNameLowLevel(0, fileNameRaw, [], false);
  if (isGuessed && MISREAD_NAME.test(name))
    throw new ArchiveError(
      `the name ${quoted(name)} in the archive is in an unknown code page: rename it, or pack it with UTF-8 names (7z a -mcu)`,
    );
  const problem = validateFileName(name);
  if (problem !== null) throw new Error(problem.slice(0, 200));
  return name;
}

async function* contentOf(zip: ZipFile, entry: Entry, name: string): AsyncGenerator<Uint8Array> {
  const fault = (problem: string) => new ArchiveError(`${quoted(name)} in the archive ${problem}`);
  if (entry.isEncrypted()) throw fault('is encrypted: pack it without a password');
  if (!METHODS.includes(entry.compressionMethod))
    throw fault(`uses compression method ${entry.compressionMethod}: pack it with Deflate`);
  // yauzl verifies sizes but not checksums.
  let checksum = 0;
  for await (const chunk of await zip.openReadStreamPromise(entry)) {
    checksum = crc32(chunk, checksum);
    yield chunk;
  }
  if (checksum !== entry.crc32) throw fault('is corrupt (CRC mismatch): pack it again');
}
