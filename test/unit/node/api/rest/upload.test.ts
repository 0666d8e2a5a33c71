import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startRest } from './harness.ts';

test('an upload retains both its memory and its CPUs, which are separate fields', async () => {
  await using rest = await startRest();
  const form = new FormData();
  form.set('memory_bytes', String(2 ** 30));
  form.set('cpus', '2');
  form.set('file', new Blob(['print(1)']), 'a.py');
  await rest.form(form);
  assert.partialDeepStrictEqual(rest.backend.uploads, [{ needs: { memoryBytes: 2 ** 30, cpus: 2 } }]);
});
