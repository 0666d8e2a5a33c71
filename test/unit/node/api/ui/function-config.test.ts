import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configOf, patchOf } from '../../../../../node/api/ui/function-config.ts';

test('a settings update sends only the edited settings, and null for deleted ones', () => {
  const before = { environment: { A: '1', B: '2' }, url: 'public', outputs: ['a'] };
  const patch = (after: object) => patchOf(before, JSON.stringify(after));
  assert.deepEqual(patch({ ...before, environment: { B: '2', A: '1' } }), {});
  assert.deepEqual(patch({ environment: { A: '9', C: '' }, outputs: ['a'], cpus: 2 }), {
    environment: { A: '9', B: null, C: '' },
    url: null,
    cpus: 2,
  });
  assert.deepEqual(patch({ ...before, environment: undefined }), { environment: { A: null, B: null } });
  for (const text of ['', '{', '[]', 'null']) assert.throws(() => patchOf(before, text), Error, text);
});

test('the settings editor shows cpus only if the function sets it', () => {
  const task = { memory_bytes: null, max_running: null, environment: {} };
  assert.equal(configOf({ ...task, cpus: 1 }).cpus, undefined);
  assert.equal(configOf({ ...task, cpus: 1, cpus_configured: true }).cpus, 1);
  assert.equal(configOf({ ...task, cpus: 0.5, cpus_configured: true }).cpus, 0.5);
  assert.deepEqual(patchOf(configOf({ ...task, cpus: 1 }), '{"cpus": 1}'), { cpus: 1 });
});
