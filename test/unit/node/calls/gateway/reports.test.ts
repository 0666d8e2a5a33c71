/** What a gateway reports of its calls and of its tenants' traffic, and when. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REPORT_MS } from '../../../../../node/calls/gateway/call-groups.ts';
import { QUIET_REPORT_MS, Reports } from '../../../../../node/calls/gateway/child/reports.ts';
import type { GatewayReport } from '../../../../../node/calls/gateway/messages.ts';
import { TARGET_WEIGHT } from '../../../../../node/worker/isolation/priority/cpu-shares.ts';
import { aCallReport, idleAccounts } from '../../../../support/builders/calls-gateway.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const payer = (tenant: string, hasTarget = false) => ({ tenant, hasTarget });

function setUp() {
  const clock = new FakeClock();
  const accounts = idleAccounts(clock);
  const sent: GatewayReport[] = [];
  return {
    clock,
    accounts,
    sent,
    reports: new Reports({ clock, accounts, send: (report) => sent.push(report) }),
  };
}

test('a report has everything since the previous one, and an idle gateway sends none', () => {
  const { clock, sent, reports } = setUp();
  assert.deepEqual(clock.pending(), []);
  reports.addRequest('GET', { route: '/', status: 200, seconds: 1, traceparent: null });
  reports.addPath('sent');
  Object.assign(reports.of('f'), { rejected: 2, remote: { callMs: 3, wayMs: 4 } });
  clock.advance(60_000);
  assert.deepEqual(sent.splice(0), [
    {
      requests: [{ method: 'GET', route: '/', status: 200, seconds: 1, count: 1 }],
      logged: [],
      calls: [aCallReport({ rejected: 2, remote: { callMs: 3, wayMs: 4 } })],
      paths: { borrowed: 0, forwarded: 0, sent: 1, received: 0 },
      traffic: [],
    },
  ]);
  reports.addPath('borrowed');
  reports.flush();
  assert.deepEqual(sent, [
    {
      requests: [],
      logged: [],
      calls: [],
      paths: { borrowed: 1, forwarded: 0, sent: 0, received: 0 },
      traffic: [],
    },
  ]);
  assert.deepEqual(clock.pending(), []);
});

test('calls in progress are reported as demand, often only while there are several', () => {
  const { clock, sent, reports } = setUp();
  const tally = reports.of('f');
  const next = (change: 0 | 1 | -1) => {
    tally.count(change, clock.monotonicMs());
    clock.advance(clock.pending()[0] ?? assert.fail());
    return [sent.at(-1)?.calls[0]?.demandMs, clock.pending()[0]];
  };
  assert.deepEqual(next(1), [REPORT_MS, QUIET_REPORT_MS]);
  assert.deepEqual(next(1), [2 * QUIET_REPORT_MS, REPORT_MS]);
  assert.equal(reports.of('f'), tally);
  assert.deepEqual(next(-1), [REPORT_MS, QUIET_REPORT_MS]);
  assert.deepEqual(next(-1), [0, undefined]);
});

test('traffic is reported for as long as there is any, and often if there is much', () => {
  const { clock, accounts, sent, reports } = setUp();
  reports.addPath('received');
  const waits = [1, QUIET_REPORT_MS, 0].map((usedMs) => {
    accounts.of(payer('red')).usedMs = usedMs;
    clock.advance(clock.pending()[0] ?? assert.fail());
    return clock.pending()[0];
  });
  assert.deepEqual(waits, [QUIET_REPORT_MS, REPORT_MS, undefined]);
  assert.deepEqual(sent[0]?.traffic, [{ tenant: 'red', hasTarget: false, usedMs: 1 }]);
});

test("time is charged to a tenant's calls with and without a target, once, and other work to nobody", () => {
  const { clock, accounts } = setUp();
  for (const [account, ms] of [
    [accounts.of(payer('red.x', true)), 1],
    [accounts.of(payer('red')), 2],
    [accounts.other, 4],
    [accounts.arrivals, 8],
  ] as const) {
    accounts.turns.charge(account);
    clock.advance(ms);
  }
  accounts.turns.charge(null);
  assert.deepEqual(accounts.takeUsage(), [
    { tenant: 'red', hasTarget: false, usedMs: 2 },
    { tenant: 'red.x', hasTarget: true, usedMs: 1 },
  ]);
  assert.deepEqual(accounts.takeUsage(), []);
});

test("sub-tenants share their parent's turns, and calls with a target are urgent", () => {
  const { accounts } = setUp();
  const all = (tenant: string) => accounts.of(payer(tenant)).parent?.parent;
  assert.equal(all('red.x.y')?.parent, all('red.x'));
  assert.equal(all('red.x')?.parent, all('red'));
  assert.equal(all('red')?.parent, accounts.turns.root);
  assert.partialDeepStrictEqual(accounts.of(payer('red', true)), { isUrgent: true, weight: TARGET_WEIGHT });
  assert.partialDeepStrictEqual(accounts.of(payer('red')), { isUrgent: false, weight: 1 });
});

test("a tenant's weight applies to old and new accounts, until it is reset", () => {
  const { accounts } = setUp();
  const weights = (...tenants: string[]) =>
    tenants.map((tenant) => accounts.of(payer(tenant)).parent?.parent?.weight);
  assert.deepEqual(weights('old'), [1]);
  accounts.setWeights(new Map(Object.entries({ old: 2, new: 3 })));
  assert.deepEqual(weights('old', 'new', 'other'), [2, 3, 1]);
  accounts.setWeights(new Map());
  assert.deepEqual(weights('old', 'new'), [1, 1]);
});

test('the traffic of a stream that resumes is reported without a request', () => {
  const { clock, accounts, sent, reports } = setUp();
  const account = accounts.of(payer('a'));
  reports.reviewTraffic();
  assert.deepEqual(clock.pending(), []);
  account.usedMs = 7;
  reports.reviewTraffic();
  clock.advance(QUIET_REPORT_MS);
  assert.deepEqual(sent[0]?.traffic, [{ ...payer('a'), usedMs: 7 }]);
});
