import assert from 'node:assert/strict';
import { test } from 'node:test';
import { proposeTo, unavailable } from '../../../../node/master/propose.ts';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { silentLogger } from '../../../support/silent-logger.ts';

test('a command with an oversized field fails as INVALID without throwing or reaching the log', async () => {
  let proposed = 0;
  const consensus = {
    propose: async () => {
      proposed += 1;
      return succeed({ index: 1, term: 1, result: { ok: true } as const });
    },
  };
  const propose = proposeTo(consensus, { logger: silentLogger });
  const requeue = (runId: string, reason = 'its node refused it') =>
    propose({ type: 'run-requeue', runId, attempt: 1, reason, atMs: 0 });
  const refused = await requeue('x'.repeat(65_537));
  assert.ok(!refused.ok && refused.error.code === 'INVALID');
  assert.match(refused.error.reason, /^"runId"/);
  assert.equal(unavailable(refused.error).error.code, 'UNPROCESSABLE');
  assert.equal(proposed, 0);
  assert.ok((await requeue('r')).ok);
  assert.ok((await requeue('r', 'x'.repeat(65_537))).ok, 'a sentence is shortened instead');
});

test('a write for a tenant that has just been deleted is answered like one for an unknown tenant', async () => {
  const result = { ok: false, code: 'NO_TENANT', tenant: 'red' } as const;
  const propose = proposeTo(
    { propose: async () => succeed({ index: 1, term: 1, result }) },
    { logger: silentLogger },
  );
  const outcome = await propose({ type: 'schedule-delete', id: 's' });
  assert.ok(!outcome.ok);
  const { code, message } = unavailable(outcome.error).error;
  assert.equal(code, 'NOT_FOUND');
  assert.match(message, /no tenant red/);
});
