import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Admission } from '../admission.ts';
import { directoryWith } from '../support/builders/directories.ts';

test('one process per CPU runs, and more only while a CPU is idle, up to the limit', (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  const directory = directoryWith(t);
  const entries = [...'abcdef'].map((name) => join(directory, name));
  let idleMs = 0;
  using admission = new Admission(entries, 3, { cpus: 2, idleMs: () => idleMs });
  const admittedAfter = (idleShare: number) => {
    idleMs += 500 * idleShare;
    t.mock.timers.tick(500);
    return entries.filter((entry) => existsSync(`${entry}.admitted`)).length;
  };
  assert.deepEqual([0, 0.5, 1, 1].map(admittedAfter), [2, 2, 3, 3]);
  admission.ended(join(directory, 'a'));
  admission.ended('the name of a test');
  assert.equal(admittedAfter(0), 3);
  admission.ended(join(directory, 'c'));
  assert.deepEqual([0, 1].map(admittedAfter), [4, 5]);
});
