import assert from 'node:assert/strict';
import { test } from 'node:test';
import { logTail } from '../../../../../node/master/runs/run-log-tail.ts';
import type { Run } from '../../../../../protocols/schema/run.ts';

test('the output that an error quotes has no colour codes', async () => {
  const stderr = { kind: 'inline', data: '\x1b[31merror\x1b[0m: no such file\n', encoding: 'utf8' };
  const run = { result: { stderr } } as unknown as Run;
  assert.equal(await logTail(run, { open: () => assert.fail() }), '\nerror: no such file');
});
