import { realpath } from 'node:fs/promises';
import { resolveProgram } from '../command.ts';

/**
 * Returns the real path of Valgrind, or null if it is not installed. Links are resolved, because its wrapper and the
 * libraries for building tools are found relative to the real file.
 */
export async function findValgrind(searchPath: string): Promise<string | null> {
  const found = await resolveProgram('valgrind', searchPath, '/');
  return found.ok ? realpath(found.value) : null;
}
