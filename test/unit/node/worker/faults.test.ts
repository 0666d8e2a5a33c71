import assert from 'node:assert/strict';
import { test } from 'node:test';
import { faultOf } from '../../../../node/worker/process/faults.ts';
import { EXITED } from '../calls/gateway/borrowed-fixture.ts';

test('a process that its node has stopped is reported as stopped, with the reason', () => {
  assert.partialDeepStrictEqual(faultOf({ ...EXITED, stopReason: 'the reason' }).error, {
    type: 'Sandbox.Stopped',
    message: 'the reason',
  });
});
