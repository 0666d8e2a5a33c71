/** Applies the exclusions of a directory to an archive of source code. */
import { mkdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { readEntries } from '../../node/code/bundle/entries.ts';
import { extract } from '../../node/code/bundle/extract.ts';
import {
  type ArchiveFormat,
  archiveFaultOf,
  BUNDLE_LIMITS,
  formatOf,
} from '../../node/code/bundle/member.ts';
import { enclosingFolder } from '../../node/code/bundle/misnamed.ts';
import { affectsUpload, leftOutWarnings, packDirectory } from '../../node/code/bundle/pack.ts';
import { CliError, EXIT, messageOf } from '../exit-codes.ts';

interface Filtered {
  readonly file: string;
  readonly warnings: readonly string[];
}

/**
 * Returns the file to upload: `file` itself, unless it is an archive from which something must be left out.
 * @param scratch a directory for the new archive, which need not exist
 */
export async function filterArchive(file: string, scratch: string): Promise<Filtered> {
  const unchanged = { file, warnings: [] };
  const fileName = basename(file);
  const format = formatOf(fileName);
  if (format === null) return unchanged;
  const directory = join(scratch, 'files');
  try {
    if (!(await mayHaveExclusions(file, format))) return unchanged;
    // The empty .git keeps out the rules of any repository that contains the temporary directory.
    mkdirSync(join(scratch, '.git'), { recursive: true });
    await extract({ blobPath: file, fileName, directory }, () => {});
  } catch (cause) {
    throw new CliError(EXIT.USAGE, `${file}: ${archiveFaultOf(cause) ?? messageOf(cause)}`, { cause });
  }
  // A function is named after its file, so only the extension changes.
  const filtered = join(scratch, fileName.replace(/\.(?:tar\.gz|\w+)$/i, '.tar.gz'));
  const packed = await packDirectory(directory, filtered);
  if (!packed.ok)
    throw new CliError(
      EXIT.USAGE,
      packed.error.replace(directory, () => `the files of ${file}`),
    );
  const { paths, ignored } = packed.value;
  const warnings = leftOutWarnings(ignored, fileName, enclosingFolder([...paths, ...ignored]));
  return ignored.length === 0 ? unchanged : { file: filtered, warnings };
}

/** Reads only the names, so that most archives need not be unpacked. */
async function mayHaveExclusions(file: string, format: ArchiveFormat): Promise<boolean> {
  for await (const { path } of readEntries(file, format, BUNDLE_LIMITS))
    if (affectsUpload(basename(path))) return true;
  return false;
}
