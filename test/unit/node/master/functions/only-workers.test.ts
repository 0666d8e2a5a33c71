import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { FunctionConfig } from '../../../../../protocols/schema/function-config.ts';
import { detectIn } from '../../../../support/detection.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';

test('workers get a server that 0.4.0 did not detect only if a setting needs one', async () => {
  for (const code of ['import streamlit', 'def make():\n  return FastAPI()\napp = make()']) {
    const hasServer = async (more: FunctionConfig) => {
      const config = { processes: { worker: 'celery worker' }, scale: { worker: 1 }, ...more };
      const plan = await detectIn(memoryFiles({ 'app.py': code }), config);
      assert.ok(plan.ok);
      return plan.value.config.serve !== undefined;
    };
    assert.deepEqual([await hasServer({}), await hasServer({ url: 'public' })], [false, true]);
  }
});

test('a handler beside workers is reported as unused', async () => {
  const config = { processes: { worker: 'sleep 9' }, scale: { worker: 1 } };
  const found = await detectIn(memoryFiles({ 'index.py': 'def handler(event, context): pass' }), config);
  assert.match(JSON.stringify(found), /index.py is not used as a handler/);
});
