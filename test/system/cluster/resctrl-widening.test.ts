/**
 * The feedback loop on a real daemon with `--llc resctrl` on the emulator. The handler spins for the CPU time that its
 * mask gives, so its times do not depend on the machine's speed.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { directoryWith } from '../../support/builders/directories.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { ServedResctrl } from '../../support/resctrl/served-resctrl.ts';
import { ShiftedClock } from '../../support/shifted-clock.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';

/** Times are committed every 30 s of the daemon's clock. */
const CLOCK_SPEED = 3;
/** A footprint rests on this many recent samples. The first ones include the start of the process. */
const SAMPLES = 8;

test('a function whose own times show a lack of ways is widened beyond its footprint', async (t) => {
  await using resctrl = await ServedResctrl.start();
  await using cluster = await TestCluster.create(ServedResctrl.FLAGS);
  const clock = new ShiftedClock(join(directoryWith(t, {}), 'clock.json'));
  const node = await cluster.add([], undefined, resctrl.command(clock.command(ServedResctrl.HOOK)));
  await cluster.master();
  const operator = new TenantCaller(node);
  const limitWays = (ways?: number) => operator.ok('PUT', '/tenants/default', { limits: { ways } });
  using user = new FunctionUser(node);
  // Each way that it lacks costs a fifth, although its footprint fits into three.
  user.write({ 'hungry/app.py': resctrl.handler('8 * 1.2 ** (14 - ways)', 3) });

  // Only times of two widths can show a lack. Under a limit, a call gets just its need, and otherwise some ways more.
  await limitWays(6);
  const { task_id } = await user.json('deploy', 'hungry', '--max-slowdown', '1.05', '--max-instances', '1');
  await clock.set(node, { speed: CLOCK_SPEED });

  let leastNeed = Number.POSITIVE_INFINITY;
  async function afterCall() {
    const { status, json, headers } = await node.post('/functions/hungry/invoke', {});
    assert.equal(status, 200, JSON.stringify(json));
    const { cache_need, measured } = (await node.get(`/predictor/explain?task_id=${task_id}&input_size=0`))
      .json;
    leastNeed = Math.min(leastNeed, cache_need.ways ?? leastNeed);
    return {
      ways: json.ways as number,
      isEnforced: /\benforcement=enforced\b/.test(headers.get('fsched-cache') ?? ''),
      need: cache_need.ways as number,
      samples: cache_need.observed?.samples ?? 0,
      isTimed: measured.length > 0,
      comparedTimes: cache_need.observed?.times ?? 0,
    };
  }
  const until = (what: string, holds: (seen: Awaited<ReturnType<typeof afterCall>>) => boolean) =>
    eventually(what, async () => {
      const seen = await afterCall();
      return holds(seen) && seen;
    });

  await until('a footprint and times', ({ samples, isTimed }) => samples >= SAMPLES && isTimed);
  const byFootprint = leastNeed;
  await limitWays();
  const { need } = await until('a greater need', (seen) => seen.comparedTimes > 0 && seen.need > byFootprint);
  t.diagnostic(`the need grew from ${byFootprint} to ${need} ways`);

  // With a limit again, a wider mask can only come from the new need.
  await limitWays(14);
  await until('its mask', (seen) => seen.isEnforced && seen.ways === seen.need && seen.ways > byFootprint);
});
