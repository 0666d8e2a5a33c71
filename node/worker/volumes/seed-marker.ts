/**
 * Marks the archive of a volume that still gets its code's files, which would otherwise look like that of an emptied
 * one. The marker is a comment in a pax global header (POSIX.1-2001), which tar and nodes of 0.6.0 skip.
 */
import { constants, open } from 'node:fs/promises';
import { gunzipSync, constants as zlib } from 'node:zlib';
import { orNull } from '../../base/lib/or-null.ts';

const RECORD = 'comment=fsched-awaits-seed';
const BLOCK_BYTES = 512;
const TYPE_OFFSET = 156;

/** The option with which tar writes the marker. */
export const SEED_MARKER_OPTION = `--pax-option=globexthdr.name=pax_global_header,${RECORD}`;

/** @param path a tar archive, which may be gzipped */
export async function hasSeedMarker(path: string): Promise<boolean> {
  await using file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW);
  const { buffer, bytesRead } = await file.read(Buffer.alloc(4 * BLOCK_BYTES), { position: 0 });
  const head = buffer.subarray(0, bytesRead);
  const tar = orNull(() => gunzipSync(head, { finishFlush: zlib.Z_SYNC_FLUSH })) ?? head;
  const text = tar.toString('latin1', 0, 2 * BLOCK_BYTES);
  return text[TYPE_OFFSET] === 'g' && text.includes(` ${RECORD}\n`, BLOCK_BYTES);
}
