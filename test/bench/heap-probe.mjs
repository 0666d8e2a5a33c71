/**
 * This module is preloaded into a daemon. On SIGWINCH it collects garbage and writes the daemon's memory usage to
 * $HEAP_PROBE_FILE.
 */
import { renameSync, writeFileSync } from 'node:fs';

process.on('SIGWINCH', () => {
  const file = process.env.HEAP_PROBE_FILE;
  globalThis.gc();
  // Array buffers are released one collection later.
  globalThis.gc();
  writeFileSync(`${file}.new`, JSON.stringify(process.memoryUsage()));
  renameSync(`${file}.new`, file);
});
