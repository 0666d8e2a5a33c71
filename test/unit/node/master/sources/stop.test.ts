import assert from 'node:assert/strict';
import { test } from 'node:test';
import { STOP_MS } from '../../../../../node/master/sources/service.ts';
import { memberOf } from '../../../../support/builders/entities.ts';
import { aReport } from '../../calls/sources/fixtures.ts';
import { JOBS, setUp } from './master-fixture.ts';

for (const action of ['pause', 'remove'] as const)
  test(`a ${action} of a queue waits until its consumer has ended, or its polls must have`, async (t) => {
    for (const [endsAfterMs, expectedMs] of [
      [2000, 2000],
      [60_000, STOP_MS],
    ] as const) {
      const { put, service, clock, stateStore } = setUp();
      t.mock.method(stateStore, 'member', memberOf);
      await put();
      const fromMs = clock.monotonicMs();
      const report = () => {
        const reports = clock.monotonicMs() - fromMs < endsAfterMs ? [aReport()] : [];
        service.coordinator.sync('a', { type: 'source-sync', reports, isLeaving: false });
      };
      report();
      clock.every(1000, report);
      const done = service[action](JOBS, true).then(() => clock.monotonicMs() - fromMs);
      await clock.pass(10_000);
      const tookMs = await done;
      assert.ok(tookMs >= expectedMs && tookMs <= expectedMs + 200, `${tookMs} ms`);
    }
  });
