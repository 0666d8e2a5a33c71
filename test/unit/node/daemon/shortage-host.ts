/**
 * `shortage.slow.test.ts` starts this script with a low descriptor limit. Each case uses up the descriptors for a while.
 * An exception ends the script, as it would end a daemon.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { closeSync, mkdtempDisposableSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import { join } from 'node:path';
import { systemClock } from '../../../../node/base/os/adapters.ts';
import { listProcesses } from '../../../../node/base/os/procfs.ts';
import { openLevelLogStore } from '../../../../node/cluster/store/level-log-store.ts';
import { openPatientLogStore } from '../../../../node/cluster/store/retrying-log-store.ts';
import { RuntimeFinder } from '../../../../node/code/runtimes/installed.ts';
import { RunCgroup } from '../../../../node/worker/isolation/run-cgroup.ts';
import { eventually } from '../../../support/eventually.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { silentLogger } from '../../../support/silent-logger.ts';

using root = mkdtempDisposableSync(join(os.tmpdir(), 'fsched-shortage-'));
const taken: number[] = [];

function exhaust(): void {
  try {
    for (;;) taken.push(openSync('/dev/null', 'r'));
  } catch {
    // All descriptors are in use.
  }
}

function relieve(count = taken.length): void {
  for (const fd of taken.splice(0, count)) closeSync(fd);
}

const cases: Record<string, () => Promise<void>> = {
  async log() {
    const store = await openPatientLogStore({
      open: () => openLevelLogStore({ directory: join(root.path, 'log') }),
      onFull: () => assert.fail('the disk is not full'),
      makeRoom: () => assert.fail('the disk is not full'),
      clock: systemClock,
      logger: silentLogger,
    });
    const hardState = { term: 1, votedFor: 'a', commitIndex: 0 };
    const data = randomBytes(1024 ** 2);
    exhaust();
    // These exceed LevelDB's write buffer, so it needs a new file.
    const written = Promise.all(
      Array.from({ length: 12 }, (_, at) =>
        store.write({ hardState, entries: [{ kind: 'command', term: 1, index: at + 1, data }] }),
      ),
    );
    await Promise.race([written, eventually('a blocked write', () => store.waits)]);
    relieve();
    await written;
    assert.equal((await store.load()).entries.length, 12);
    await store.close();
  },

  async reopening() {
    exhaust();
    relieve(16);
    await assert.rejects(openLevelLogStore({ directory: join(root.path, 'log') }), { code: 'DESCRIPTORS' });
  },

  async processes() {
    // The scan lists /proc at once, and continues in a later turn if there are many processes.
    const children = Array.from({ length: 64 }, () => spawn('sleep', ['1000'], { stdio: 'ignore' }));
    const listed = listProcesses();
    setImmediate(exhaust);
    const list = await listed;
    for (const child of children) child.kill();
    assert.equal(list, null);
  },

  async thaw() {
    const clock = new FakeClock();
    const group = new RunCgroup(root.path, clock);
    group.setFrozen(true);
    exhaust();
    group.setFrozen(false);
    clock.advance(1000);
    relieve();
    clock.advance(1000);
    assert.equal(readFileSync(group.freezeFile, 'utf8'), '0');
    exhaust();
    group.setFrozen(false);
    relieve();
    group.setFrozen(true);
    clock.advance(1000);
    assert.equal(readFileSync(group.freezeFile, 'utf8'), '1', 'a later freeze replaces the thaw');
  },

  async interpreters() {
    const finder = new RuntimeFinder({ searchPath: root.path, environment: {} });
    const before = await finder.scan();
    const python = `#!/bin/sh\nprintf '/bin/sh\\0platform\\0%s\\0\\n' 3.99.0`;
    writeFileSync(join(root.path, 'python3'), python, { mode: 0o755 });
    exhaust();
    assert.deepEqual(await finder.scan(), before);
    relieve();
    assert.equal((await finder.scan()).length, before.length + 1, 'the failed probe is repeated');
  },
};

await (cases[process.argv[2] ?? ''] ?? assert.fail('there is no such case'))().finally(relieve);
