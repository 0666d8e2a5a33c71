import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withoutReported } from '../../../cli/ephemeral-files.ts';

test('a warning is repeated after the deploy only if it names other files', () => {
  const warnings = ['f@1 wrote: a.png; it was deleted; run', 'f@1 wrote: b.db, a.png; it is deleted; run'];
  const reported = [{ message: 'f@1 wrote: a.png; it is deleted', remedy: 'run', exists: true }];
  assert.deepEqual(withoutReported({ warnings }, { ephemeral_files: reported }).warnings, warnings.slice(1));
});
