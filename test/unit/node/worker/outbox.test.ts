import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { systemClock, systemRandom } from '../../../../node/base/os/adapters.ts';
import { Outbox } from '../../../../node/worker/outbox.ts';
import type { AttemptReport } from '../../../../protocols/schema/attempt.ts';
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
    setFlagsFromString('--expose-gc');
    const collect: () => void = runInNewContext('gc');
    const made: WeakRef<AbortSignal>[] = [];
    const { any } = AbortSignal;
    t.after(() => {
      AbortSignal.any = any;
    });
    AbortSignal.any = (signals) => {
      const signal = any.call(AbortSignal, signals);
      made.push(new WeakRef(signal));
      return signal;
    };
    const ports = { clock: systemClock, random: systemRandom, logger: silentLogger };
    const outbox = new Outbox({ ...ports, deliver: async () => 'accepted' });
    for (let i = 0; i < 10; i++) await outbox.send(REPORT, new AbortController().signal);
    // The target of a WeakRef is kept alive until the end of the current turn.
    for (let i = 0; i < 3; i++) {
      await setImmediate();
      collect();
    }
    assert.equal(made.length, 10);
    assert.equal(made.filter((each) => each.deref() !== undefined).length, 0);
    outbox.stop();
  });
});
