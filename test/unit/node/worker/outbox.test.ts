import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { systemClock, systemRandom } from '../../../../node/base/os/adapters.ts';
import { Outbox } from '../../../../node/worker/outbox.ts';
import type { AttemptReport } from '../../../../protocols/schema/attempt.ts';
import { watchCompositeSignals } from '../../../support/composite-signals.ts';
import { silentLogger } from '../../../support/silent-logger.ts';

const REPORT: AttemptReport = {
  runId: 'r1',
  attempt: 1,
  term: 1,
  atMs: 0,
  state: 'succeeded',
  result: null,
  error: null,
};

describe('the outbox', () => {
  test('the outbox retains no abort signal of a delivered report', async (t) => {
    const count = watchCompositeSignals(t);
    const ports = { clock: systemClock, random: systemRandom, logger: silentLogger };
    const outbox = new Outbox({ ...ports, deliver: async () => 'accepted' });
    for (let i = 0; i < 10; i++) await outbox.send(REPORT, new AbortController().signal);
    assert.deepEqual(await count(), { made: 10, retained: 0 });
    outbox.stop();
  });
});
