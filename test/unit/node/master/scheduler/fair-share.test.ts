import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { createRun } from '../../../../../node/cluster/state/run-lifecycle.ts';
import { FairShare } from '../../../../../node/master/scheduler/queue/fair-share.ts';
import { RunQueue } from '../../../../../node/master/scheduler/queue/run-queue.ts';
import type { RunSpec } from '../../../../../protocols/schema/run.ts';
import { NO_LIMITS, type Tenant } from '../../../../../protocols/schema/tenant.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { spec } from '../../cluster/state/fixtures.ts';

const tenantOf = (name: string, weight = 1, limits: Partial<Tenant['limits']> = {}): Tenant => ({
  name,
  weight,
  limits: { ...NO_LIMITS, ...limits },
  createdAtMs: 1,
});

function setUp(tenants: readonly Tenant[] = [], used: Readonly<Record<string, number>> = {}) {
  const clock = new FakeClock();
  const get = (name: string): Tenant | undefined => tenants.find((tenant) => tenant.name === name);
  const shares = new FairShare({ tenants: { get, wayMsOn: (name) => used[name] ?? 0 }, clock });
  const waiting = new RunQueue(shares);
  let made = 0;
  const submit = (tenant: string, changes: Partial<RunSpec> = {}): string => {
    const id = `${tenant} ${++made}`;
    waiting.put(createRun(spec(id, { tenant, ways: 1, ...changes }), null));
    return id;
  };
  return { clock, shares, waiting, submit };
}

/**
 * Simulates a cache with `ways` ways. Each free way goes to the first queued run, for `durationMs(tenant)`.
 * @returns way-milliseconds by tenant
 */
function serve(
  { clock, shares, waiting, submit }: ReturnType<typeof setUp>,
  ways: number,
  { forMs, wants, durationMs }: Scenario,
): Record<string, number> {
  const had: Record<string, number> = {};
  const busy: { readonly id: string; readonly endsAtMs: number }[] = [];
  for (let passed = 0; passed < forMs; passed += 10) {
    for (const tenant of wants(passed)) while (waiting.within(tenant) < ways) submit(tenant);
    for (const run of busy.filter(({ endsAtMs }) => endsAtMs <= passed)) {
      shares.release(run.id);
      busy.splice(busy.indexOf(run), 1);
    }
    while (busy.length < ways) {
      const { value: next } = waiting.queue().next();
      if (next === undefined) break;
      const { id, tenant = '' } = next.spec;
      const lasts = durationMs(tenant);
      waiting.forget(id);
      shares.hold(next.spec, 1);
      busy.push({ id, endsAtMs: passed + lasts });
      had[tenant] = (had[tenant] ?? 0) + lasts;
    }
    clock.advance(10);
  }
  return had;
}

interface Scenario {
  readonly forMs: number;
  /** The tenants that have a backlog at that time. */
  readonly wants: (atMs: number) => readonly string[];
  readonly durationMs: (tenant: string) => number;
}

const about = (actual: number, expected: number, what: string): void =>
  assert.ok(Math.abs(actual / expected - 1) < 0.1, `${what}: ${actual}, not about ${expected}`);

describe('fair sharing of scarce ways', () => {
  test("tenants' shares are proportional to their weights, regardless of run durations", () => {
    const bench = setUp([tenantOf('a'), tenantOf('b', 3)]);
    const durationMs = (tenant: string): number => (tenant === 'a' ? 2000 : 50);
    const had = serve(bench, 16, { forMs: 120_000, wants: () => ['a', 'b'], durationMs });
    about((had.b ?? 0) / (had.a ?? 1), 3, 'b to a');
  });

  test("sub-tenants divide their parent's share and do not increase it", () => {
    const bench = setUp([tenantOf('a.x'), tenantOf('a.y', 2)]);
    const wants = () => ['a.x', 'a.y', 'b'];
    const had = serve(bench, 12, { forMs: 120_000, wants, durationMs: () => 100 });
    about(((had['a.x'] ?? 0) + (had['a.y'] ?? 0)) / (had.b ?? 1), 1, 'a to b');
    about((had['a.y'] ?? 0) / (had['a.x'] ?? 1), 2, 'y to x');
  });

  test("an idle tenant's share goes to other tenants and earns the idle tenant no credit", () => {
    const bench = setUp();
    const wants = (atMs: number) => (atMs < 60_000 ? ['a'] : ['a', 'b']);
    const had = serve(bench, 8, { forMs: 120_000, wants, durationMs: () => 100 });
    about(had.a ?? 0, 8 * 90_000, 'a');
    about(had.b ?? 0, 8 * 30_000, 'b');
  });
});

test('tenants that arrive together share the free capacity', () => {
  const { waiting, shares, submit } = setUp();
  for (const tenant of ['a', 'b']) for (let index = 0; index < 8; index += 1) submit(tenant);
  const placed: string[] = [];
  for (const { spec: next } of waiting.queue()) {
    shares.hold(next, 1);
    waiting.leave(next.id);
    if (placed.push(next.tenant ?? '') === 8) break;
  }
  assert.equal(placed.filter((tenant) => tenant === 'a').length, 4);
});

describe('tenant limits', () => {
  const next = ({ waiting }: ReturnType<typeof setUp>): string | undefined =>
    waiting.queue().next().value?.spec.id;

  test('a tenant at its run limit, counting sub-tenants, is skipped until a run ends', () => {
    const bench = setUp([tenantOf('a', 1, { runs: 1 })]);
    bench.submit('a.x');
    const held = { id: 'held', tenant: 'a.y' };
    bench.shares.hold(held, 1);
    assert.equal(next(bench), undefined);
    assert.match(bench.shares.obstacle({ tenant: 'a.x', ways: 1 }) ?? '', /a may have 1 runs/);
    bench.submit('b');
    assert.equal(next(bench), 'b 2');
    bench.shares.release('held');
    bench.waiting.forget('b 2');
    assert.equal(next(bench), 'a.x 1');
  });

  test("a run that exceeds its tenant's limit on cache ways may start if the tenant holds no other ways", () => {
    const { shares } = setUp([tenantOf('a', 1, { ways: 4 })]);
    assert.equal(shares.obstacle({ tenant: 'a', ways: 9 }), null);
    shares.hold({ id: 'r', tenant: 'a' }, 1);
    assert.equal(shares.obstacle({ tenant: 'a', ways: 3 }), null);
    assert.match(shares.obstacle({ tenant: 'a', ways: 4 }) ?? '', /4 ways at the same time, and has 1/);
  });

  test("a tenant's daily quota counts runs in progress", () => {
    const { shares, clock } = setUp([tenantOf('a', 1, { waySecondsPerDay: 10 })], { a: 4_000 });
    shares.hold({ id: 'r', tenant: 'a' }, 2);
    clock.advance(2_900);
    assert.equal(shares.obstacle({ tenant: 'a', ways: 1 }), null);
    clock.advance(100);
    assert.match(shares.obstacle({ tenant: 'a', ways: 1 }) ?? '', /its 10 way-seconds for today/);
  });
});

test("a tenant's runs are ordered by priority, then start deadline, then age", () => {
  const { waiting, submit } = setUp();
  submit('a', { ways: 3 });
  submit('a');
  submit('a', { startByMs: 20 });
  submit('a', { startByMs: 10 });
  submit('a', { priority: 5 });
  submit('a', { priority: -5 });
  for (const look of ['first', 'second']) {
    const shown = [...waiting.queue()].map(({ spec: { id } }) => id);
    assert.deepEqual(shown, ['a 5', 'a 4', 'a 3', 'a 1', 'a 2', 'a 6'], `who is shown stays: ${look} look`);
  }
  assert.deepEqual([waiting.ahead('a 1'), waiting.ahead('a 5'), waiting.ahead('gone')], [3, 0, null]);
});

test("an event's maximum age does not move it ahead", () => {
  const { waiting, submit } = setUp();
  submit('a');
  submit('a', { startByMs: 10, asyncEvent: { hasMaxAge: true } });
  submit('a', { startByMs: 20, asyncEvent: {} });
  assert.deepEqual(
    [...waiting.queue()].map(({ spec }) => spec.id),
    ['a 3', 'a 1', 'a 2'],
  );
});
