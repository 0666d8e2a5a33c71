import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NodeStatusCache } from '../../../../../node/cluster/membership/node-status-cache.ts';
import type { CapacityNotice } from '../../../../../protocols/schema/capacity.ts';
import { domainOf, noticeOf } from '../../../../support/builders/entities.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const FAR = Number.MAX_SAFE_INTEGER;
/** The largest timestamp that a capacity report can contain. */
const FAR_FUTURE = 8_640_000_000_000_000;

function setUp() {
  const clock = new FakeClock();
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (_fields: object, message: string) => warnings.push(message) };
  const statusCache = new NodeStatusCache({ clock, logger });
  const receive = (changes: Partial<CapacityNotice>): boolean => statusCache.receive(noticeOf('a', changes));
  return { statusCache, clock, receive, warnings };
}

test("a member's capacity report is accepted only if it is newer than the stored report", () => {
  const { statusCache, receive } = setUp();
  assert.equal(receive({ sequence: 5, startedAtMs: 100 }), true);
  assert.equal(receive({ sequence: 4, startedAtMs: 100 }), false);
  assert.equal(receive({ sequence: 5, startedAtMs: 100 }), false);
  assert.equal(receive({ sequence: 1, startedAtMs: 200 }), true, 'a restart');
  assert.equal(receive({ sequence: 9, startedAtMs: 100 }), false, 'of the start before');
  assert.equal(statusCache.get('a')?.notice.startedAtMs, 200);
});

test('replayed capacity reports do not make a silent node appear alive', () => {
  const { statusCache, clock, receive } = setUp();
  receive({ sequence: 9, startedAtMs: 100 });
  receive({ sequence: 3, startedAtMs: 200 });
  clock.advance(60_000);
  assert.equal(receive({ sequence: 3, startedAtMs: 200 }), false, 'its last word');
  assert.equal(receive({ sequence: 2, startedAtMs: 200 }), false);
  assert.equal(receive({ sequence: 9, startedAtMs: 100 }), false, 'a start that is over');
  assert.deepEqual(statusCache.fresh(5_000), []);
});

test('a capacity report with a far-future start time blocks later reports for only a few seconds', () => {
  const { statusCache, clock, receive } = setUp();
  assert.equal(receive({ sequence: FAR, startedAtMs: FAR_FUTURE }), true);
  assert.equal(receive({ sequence: 1, startedAtMs: 300 }), false);
  clock.advance(5_001);
  assert.equal(receive({ sequence: 1, startedAtMs: 300 }), true, 'its clock may have been set back');
  assert.equal(receive({ sequence: 2, startedAtMs: 300 }), true);
  assert.equal(receive({ sequence: FAR, startedAtMs: FAR_FUTURE }), false, 'that start is over');
  assert.equal(statusCache.get('a')?.notice.sequence, 2);
});

test('a hardware change without a restart is rejected and logged once', () => {
  const { statusCache, receive, warnings } = setUp();
  receive({ sequence: 1, domains: [domainOf({ ways: 16 })] });
  for (const [sequence, domain] of [
    domainOf({ ways: 64 }),
    domainOf({ wayBytes: 2 ** 40 }),
    domainOf({ cpus: [0, 1, 2, 3] }),
    domainOf({ id: 7 }),
  ].entries()) {
    assert.equal(receive({ sequence: 2 + sequence, domains: [domain] }), false, JSON.stringify(domain));
  }
  assert.equal(
    receive({ sequence: 9, domains: [domainOf(), domainOf({ id: 1 })] }),
    false,
    'one more domain',
  );
  assert.equal(warnings.length, 1);
  assert.equal(
    receive({ sequence: 10, domains: [domainOf({ freeWays: 3 })] }),
    true,
    'what changes may change',
  );
  assert.equal(
    receive({ sequence: 1, startedAtMs: 999, domains: [domainOf({ ways: 64 })] }),
    true,
    'a restart',
  );
  assert.equal(statusCache.get('a')?.notice.domains[0]?.ways, 64);
});

test('the capacity report of a removed member is discarded', () => {
  const { statusCache, receive } = setUp();
  receive({ sequence: 5 });
  statusCache.forget('a');
  assert.deepEqual([statusCache.get('a'), statusCache.fresh(5_000)], [undefined, []]);
});

test("a member's time counts on from its last report, for a minute", () => {
  const { statusCache, clock, receive } = setUp();
  receive({ sequence: 1, atMs: 5000 });
  clock.advance(60_000);
  assert.deepEqual([statusCache.timeOf('a'), statusCache.timeOf('b')], [65_000, null]);
  clock.advance(1);
  assert.equal(statusCache.timeOf('a'), null);
});
