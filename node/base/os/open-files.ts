/** File descriptors of this process. */

import { closeSync, openSync, readFileSync } from 'node:fs';
import { orNull } from '../lib/or-null.ts';

/** Pins an inode without opening it, so FIFOs and devices see nothing (open(2)). Node has no constant for it. */
export const O_PATH = 0o10000000;

/** The hard limit on open files. Node raises its soft limit to that when it starts. */
export function readOpenFilesLimit(): number {
  const limits = orNull(() => readFileSync('/proc/self/limits', 'latin1')) ?? '';
  const hard = /^Max open files\s+\S+\s+(\S+)/m.exec(limits)?.[1];
  return hard === undefined || hard === 'unlimited' ? Number.MAX_SAFE_INTEGER : Number(hard);
}

/** Whether an error, or the message of one, says that the process or the machine has no free descriptor. */
export const isOutOfDescriptors = (error: unknown): boolean =>
  /\bE[MN]FILE\b|too many open files/i.test(String(error));

/** Whether fewer than `count` descriptors are free. */
export function lacksDescriptors(count = 1): boolean {
  using opened = new DisposableStack();
  try {
    for (let left = count; left > 0; left--) opened.adopt(openSync('/', O_PATH), closeSync);
    return false;
  } catch (error) {
    return isOutOfDescriptors(error);
  }
}
