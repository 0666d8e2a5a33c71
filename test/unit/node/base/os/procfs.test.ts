/** Scanning a long process table must not block the event loop. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { countTasks, listProcesses } from '../../../../../node/base/os/procfs.ts';

const MANY = 150;

test('a scan of many processes yields to the event loop', {
  skip: !existsSync('/proc/self/stat') && 'there is no procfs',
}, async () => {
  const source = `for i in $(seq ${MANY}); do sleep 60 & done; echo up; wait`;
  const child = spawn('sh', ['-c', source], { detached: true, stdio: ['ignore', 'pipe', 'ignore'] });
  try {
    await once(child.stdout, 'data');
    const uid = process.geteuid?.() ?? 0;
    for (const read of [() => countTasks(uid), async () => (await listProcesses())?.entries.length ?? 0]) {
      let turns = 0;
      let done = false;
      const turn = (): void => {
        turns += 1;
        if (!done) setImmediate(turn);
      };
      setImmediate(turn);
      const count = await read();
      done = true;
      assert.ok(count >= MANY, `${count} were found`);
      assert.ok(turns >= 2, 'the scan never yielded to the event loop');
    }
  } finally {
    process.kill(-(child.pid as number), 'SIGKILL');
  }
});
