import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readCode } from '../../../../../node/master/functions/deploy-code.ts';
import { DEPLOY_INTERRUPTED } from '../../../../../node/master/functions/deploy-interrupted.ts';
import { notPulled } from '../../../../../node/master/functions/image-keeper.ts';
import { fail } from '../../../../../protocols/schema/outcome.ts';

test('a deploy whose master stops during an unpack or a pull is told to repeat it', async () => {
  const cancelled = { code: 'ABORTED', message: 'cancelled' } as const;
  const deps = { bundles: { acquire: async () => fail(cancelled) }, stopped: AbortSignal.abort() };
  const read = await readCode({ sha256: 'a', fileName: 'a.zip' }, deps, () => assert.fail());
  assert.deepEqual([read, notPulled(cancelled)], [DEPLOY_INTERRUPTED, DEPLOY_INTERRUPTED]);
  assert.equal(notPulled({ code: 'MISSING', message: 'no such tag' }).error.code, 'UNPROCESSABLE');
});
