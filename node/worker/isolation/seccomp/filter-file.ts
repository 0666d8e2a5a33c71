/** Holds the seccomp filter in an unlinked file. Each reader reopens it, and so reads from the start. */

import { closeSync, mkdtempSync, openSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { orNull } from '../../../base/lib/or-null.ts';
import { openUnnamed } from '../../../base/os/open-files.ts';

/** This directory is world-writable, so the file is created in a private subdirectory. */
const MEMORY = '/dev/shm';

export class FilterFile {
  readonly bytes: Uint8Array;
  readonly #descriptor: number;

  /**
   * Writes the filter to a file. It prefers an in-memory file system, because the disk may be full.
   * @param directory the fallback location, which only the daemon can access
   */
  constructor(directory: string, filter: Uint8Array) {
    this.bytes = filter;
    this.#descriptor = orNull(() => openInMemory(filter)) ?? openUnnamed(join(directory, '.filter'), filter);
  }

  /** Opens the filter file and returns a new descriptor to pass to a child process. */
  open(): number {
    return openSync(`/proc/self/fd/${this.#descriptor}`, 'r');
  }

  close(): void {
    closeSync(this.#descriptor);
  }
}

function openInMemory(filter: Uint8Array): number {
  const directory = mkdtempSync(join(MEMORY, 'fsched-filter-'));
  try {
    return openUnnamed(join(directory, 'filter'), filter);
  } finally {
    rmdirSync(directory);
  }
}
