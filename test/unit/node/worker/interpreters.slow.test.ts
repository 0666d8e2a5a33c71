import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { Interpreters } from '../../../../node/worker/interpreters.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { eventually } from '../../../support/eventually.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

test('an interpreter that is installed later is found without a restart', async (t) => {
  const searchPath = directoryWith(t);
  const clock = new FakeClock();
  const interpreters = new Interpreters({ names: ['ruby', 'lua'], searchPath }, { clock });
  await interpreters.start();
  assert.deepEqual(interpreters.missing, ['ruby', 'lua']);
  await writeFile(join(searchPath, 'ruby'), '', { mode: 0o755 });
  clock.advance(15_000);
  await eventually('the next scan', async () => interpreters.missing.join() === 'lua');
  interpreters.stop();
});
