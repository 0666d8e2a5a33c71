/** Reads the beginning and the end of a file that an untrusted program may have replaced. */
import { constants, type FileHandle, open } from 'node:fs/promises';

const END_BYTES = 1024;

/**
 * Returns the beginning and the end of a file. Returns null unless the path is a regular file with a single link, so
 * symbolic links, hard links and FIFOs are rejected.
 */
export async function readEnds(
  path: string,
): Promise<{ readonly head: string; readonly tail: string } | null> {
  await using file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK).catch(
    () => null,
  );
  const found = await file?.stat();
  if (!file || !found?.isFile() || found.nlink !== 1) return null;
  return {
    head: await readAt(file, 0),
    tail: await readAt(file, Math.max(0, found.size - END_BYTES)),
  };
}

async function readAt(file: FileHandle, position: number): Promise<string> {
  const { buffer, bytesRead } = await file.read(Buffer.alloc(END_BYTES), 0, END_BYTES, position);
  return buffer.toString('latin1', 0, bytesRead);
}
