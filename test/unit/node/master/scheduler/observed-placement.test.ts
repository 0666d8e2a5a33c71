import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ResourceReservations } from '../../../../../node/master/scheduler/capacity/resources.ts';
import { bandwidth } from '../../../../../node/master/scheduler/scores/bandwidth.ts';
import { interference } from '../../../../../node/master/scheduler/scores/interference.ts';
import { NOTHING_KNOWN } from '../../../../../predictor/types.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { offerOf } from '../../../../support/builders/scheduling.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { spec } from '../../cluster/state/fixtures.ts';
import { notice } from '../runs/scheduling-fixture.ts';

for (const score of [bandwidth, interference])
  test(`the score ${score.code} keeps heavy runs apart that were only observed`, () => {
    const { prepare, reserver } =
      score.create({
        offers: unexpected,
        resources: new ResourceReservations({}),
        clock: new FakeClock(),
        node: notice,
        profiles: () => [],
        isObserved: () => true,
        expected: () => ({
          predictedCurve: { ...NOTHING_KNOWN, slowdown: [2, 1] },
          waiting: 0,
          traffic: [4e9, 0],
        }),
      }) ?? assert.fail();
    reserver?.reserve(spec('r1'), { node: 'a', domain: 0, ways: 1 });
    const cost = prepare(spec('r2', { ways: 1 }), new Set()) ?? assert.fail();
    assert.ok(cost(offerOf('a')) > cost(offerOf('b')));
  });
