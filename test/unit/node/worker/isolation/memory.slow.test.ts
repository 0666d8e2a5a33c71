/** Memory limits count the memory that a run actually uses, with or without cgroups. */

import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { HANG_MS } from '../../../../support/eventually.ts';
import { LaunchBench } from '../launch-bench.ts';

const PRELUDE = 'import mmap, os, threading, time\nMIB = 1 << 20\n';
const WITHIN = {
  'idle threads and untouched mappings': `reserved = mmap.mmap(-1, 1024 * MIB, mmap.MAP_PRIVATE)
for _ in range(32): threading.Thread(target=time.sleep, args=(0.5,)).start()`,
  'pages that forked processes share': `held = b'x' * (35 * MIB)
os.fork(); os.fork(); time.sleep(0.5)`,
};
const BEYOND = {
  'one process': "held = b'x' * (100 * MIB)",
  'several small processes': "os.fork(); os.fork(); held = b'x' * (25 * MIB)",
  'shared memory': "held = mmap.mmap(-1, 100 * MIB)\nfor _ in range(100): held.write(b'x' * MIB)",
  'an orphan': "if os.fork() == 0:\n  if os.fork(): os._exit(0)\n  held = b'x' * (100 * MIB)",
};

async function run(source: string) {
  await using bench = await LaunchBench.create({ isolation: { sandbox: 'auto' } });
  return await bench.run(PRELUDE + source, {
    command: '/usr/bin/python3',
    memoryBytes: 64 * 1024 ** 2,
    timeLimitMs: HANG_MS,
  });
}

describe('a memory limit', () => {
  for (const [name, source] of Object.entries(WITHIN))
    test(`the memory limit allows ${name}`, async () => {
      const { state, error, stderr } = await run(source);
      assert.deepEqual([state, error, stderr], ['succeeded', null, '']);
    });

  for (const [name, source] of Object.entries(BEYOND))
    test(`the memory limit kills a run that exceeds it in ${name}`, async () => {
      const { state, error } = await run(`${source}\ntime.sleep(600)`);
      assert.equal(state, 'failed');
      assert.match(error ?? '', /64 MiB.*raise --memory /);
    });
});
