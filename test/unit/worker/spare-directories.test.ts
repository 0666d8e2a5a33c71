import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempDisposableSync, readdirSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { USUAL_PATH } from '../../../node/os/search-path.ts';
import { MIN_SERIES, SERIES_GAP_MS, SpareDirectories } from '../../../node/worker/exec/spare-directories.ts';
import { eventually } from '../../support/eventually.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { NO_SANDBOX } from '../isolation/machine.ts';
import { sandboxed } from './function-bench.ts';
import { HAS_LAUNCHER, LaunchBench } from './launch-bench.ts';

test('runs in quick succession reuse one directory per concurrent run and layout, until runs stop coming', async () => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'fsched-spare-'));
  const clock = new FakeClock(0);
  const spares = new SpareDirectories(root.path, clock);
  for (let run = 1; run < MIN_SERIES; run++) assert.equal(spares.lend('a'), null);
  const [first, second] = [spares.lend('a'), spares.lend('a')];
  assert.ok(first && second && first.path !== second.path);
  first.release();
  assert.notEqual(spares.lend('b')?.path, first.path);
  const third = spares.lend('a');
  assert.equal(third?.path, first.path);
  for (const { path } of [first, second]) mkdirSync(join(path, 'tmp'), { recursive: true });
  third.release();
  await clock.pass(SERIES_GAP_MS);
  await eventually('the free one is removed', () => !existsSync(first.path));
  assert.ok(existsSync(second.path));
  second.release();
  await eventually('the other is removed', () => !existsSync(second.path));
  assert.equal(spares.lend('a'), null);
});

const PLACES = '. .. /tmp /var/tmp /dev/shm';
/** A script that prints everything that could reveal a trace of an earlier run. */
const LOOK = `for place in ${PLACES}; do
  ls -A $place | grep -v '^fsched-'; stat -c %a $place
  test -O $place -a -G $place -a $(stat -c %Y $place) -gt 1000 || echo foreign
done
python3 -c 'import os, sys; print([os.listxattr(each) for each in sys.argv[1:]])' ${PLACES}`;

test('a run that reuses the directories of an earlier run finds no trace of that run', {
  skip: NO_SANDBOX || !HAS_LAUNCHER,
}, async () => {
  const clock = new FakeClock(0);
  await using bench = await LaunchBench.create({
    isolation: { ...sandboxed(), allowNetwork: true },
    executorClock: clock,
    // A PATH entry under /tmp would be mounted inside each run's /tmp, and a directory with a mount is not reused.
    searchPath: USUAL_PATH,
  });
  const run = (source: string, changes = {}) =>
    bench.run(source, { command: 'sh', fileName: 'a.sh', ...changes });
  const root = bench.executor.root ?? '';
  const spares = () =>
    readdirSync(root)
      .filter((name) => name.startsWith('.spare'))
      .map((name) => join(root, name));
  const { stdout: clean, stderr } = await run(LOOK);
  assert.deepEqual([stderr, clean.includes('foreign')], ['', false]);
  for (let count = 1; count < MIN_SERIES; count++) await run('');
  const inode = statSync(join(spares()[0] ?? '', 'tmp')).ino;
  assert.equal(Number((await run('stat -c %i /tmp')).stdout), inode);
  for (const [source, isKept] of [
    [
      `for place in ${PLACES}; do mkdir $place/d; echo >$place/d/f; ln -s /etc $place/l; touch -d @1 $place; done`,
      true,
    ],
    ['chmod 777 .. /tmp; chmod 0 /dev/shm', true],
    [`python3 -c 'import os; os.setxattr("/var/tmp", "user.note", b"x")'`, null],
    ['cd ..; rmdir shm; ln -s /etc shm', false],
    ['touch $(seq 100)', false],
  ] as const) {
    await run(source);
    // Not every file system has extended attributes.
    if (isKept !== null) assert.equal(spares().length, Number(isKept), source);
    for (const path of spares())
      for (const name of ['', ...readdirSync(path, { recursive: true, encoding: 'utf8' })]) {
        const found = statSync(join(path, name));
        assert.ok(found.isDirectory() && found.uid === process.getuid?.(), name);
      }
    assert.equal((await run(LOOK)).stdout, clean, source);
  }
  const kept = statSync(join(spares()[0] ?? '', 'tmp')).ino;
  const networked = await run('stat -c %i /tmp', { network: true });
  assert.deepEqual([networked.error, Number(networked.stdout) === kept], [null, false]);
  await bench.worker.stop();
  assert.deepEqual(existsSync(root) ? spares() : [], []);
});
