import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isJson } from '../../../../../node/base/lib/json.ts';
import { runJob } from '../../../../../node/base/os/payload-thread.ts';
import { toApiError } from '../../../../../node/calls/http/errors.ts';
import { MAX_EVENT_BYTES } from '../../../../../protocols/schema/invocation.ts';

const nested = (bytes: number) => Buffer.from('['.repeat(bytes / 2) + ']'.repeat(bytes / 2));

test("the thread's heap is bounded, and holds the most deeply nested event", async () => {
  const tooLarge = runJob({ tenant: 'a' }, isJson, nested(2 * MAX_EVENT_BYTES));
  const largest = runJob({ tenant: 'b' }, isJson, nested(MAX_EVENT_BYTES));
  await assert.rejects(
    async () => tooLarge,
    (error) => toApiError(error)?.code === 'TOO_LARGE',
  );
  assert.equal(await largest, true);
});
