import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { directoryWith } from '../../../support/builders/directories.ts';
import { bundle } from './command-fixture.ts';

test('the installed cache self-test runs, and never reports an emulated partition as measured', async (t) => {
  const folder = directoryWith(t, { 'report.json': 'an older report' });
  const file = join(folder, 'report.json');
  const flags = ['--seconds', '1', '--llc', 'emulated', '--llc-geometry', '8x32KiB', '--report', file];
  const { exitCode, stdout, stderr } = await bundle.run(['selftest', 'cache', '--json', ...flags], {
    TMPDIR: folder,
  });
  assert.equal(exitCode, 0, stderr);
  const report = JSON.parse(readFileSync(file, 'utf8'));
  assert.deepEqual(JSON.parse(stdout), report);
  const [alone, , , partition] = report.scenarios;
  assert.ok(alone.measured.low <= 1 && alone.measured.high >= 1);
  assert.ok(partition.samples.length >= 6);
  assert.deepEqual([partition.measured, report.within_target.partitioned], [null, 'not-measured']);
  assert.deepEqual(
    readdirSync(folder).filter((name) => name.startsWith('fsched-selftest')),
    [],
  );
});

test('the cache self-test rejects bad options before it measures', async (t) => {
  const report = join(directoryWith(t), 'missing/report.json');
  for (const [flag, value] of Object.entries({
    '--seconds': '0',
    '--llc-geometry': 'big',
    '--report': report,
  })) {
    const { exitCode, stderr } = await bundle.run(['selftest', 'cache', flag, value]);
    assert.deepEqual([exitCode, stderr.includes(value)], [2, true], stderr);
  }
});
