/** One function site with fake processes. */

import { DomainLoads } from '../../../../../node/calls/host/domain-loads.ts';
import { FunctionSite } from '../../../../../node/calls/host/function-site.ts';
import { CallSampler } from '../../../../../node/calls/host/sampling/call-sampler.ts';
import type { LogChunk } from '../../../../../node/calls/host/types.ts';
import { UnenforcedPartitions } from '../../../../../node/llc/partitions/unenforced.ts';
import { CoRunnerTracker } from '../../../../../node/worker/co-runners.ts';
import { ProcessPool } from '../../../../../node/worker/handlers/process-pool.ts';
import type { Executor } from '../../../../../node/worker/process/executor.ts';
import type { Workload } from '../../../../../node/worker/workload.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { dispatchOf } from '../../../../support/builders/entities.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { FakeResident } from '../../../../support/fake-resident.ts';
import { FakeExecutor } from '../../worker/fakes.ts';

export const ORDER = dispatchOf({ domain: 0, timeLimitMs: 600_000 });
export const BUDGET = { processes: 2, busy: 2, loaded: 2, concurrency: 1, mostWays: 9 };
const ignore = () => {};

/** A site that has no dispatch yet. */
export function createSite(domainIds: readonly number[] = [ORDER.domain]) {
  const clock = new FakeClock();
  const topology = { domains: [0, 2].map((id) => ({ id, cpus: [id, id + 1], ways: 12, wayBytes: 1 })) };
  const seen = { shrunk: 0, closed: 0, recalled: 0 };
  const launched: FakeResident[] = [];
  const observed: Workload[] = [];
  const logs: LogChunk[] = [];
  const finishers: (() => void)[] = [];
  const launchResident: Executor['launchResident'] = async (...request) => {
    const process = new FakeResident(...request);
    process.onCall = (id) => void finishers.push(() => process.write(id, 'value', '1'));
    process.write('-', 'ready');
    Object.assign(process, { observed: { noteWork: (workload: Workload) => observed.push(workload) } });
    launched.push(process);
    return succeed(process);
  };
  let ids = 0;
  const random = { next: () => 0, id: () => `${++ids}` };
  const pool = new ProcessPool({
    executor: Object.assign(new FakeExecutor(), { launchResident }),
    clock,
    random,
  });
  const site = new FunctionSite(
    {
      onLog: (chunk) => void logs.push(chunk),
      onUnfit: ignore,
      onCondition: async () => false,
      onShrunk: () => void seen.shrunk++,
      sizeOf: () => null,
      passTo: unexpected,
    },
    domainIds,
    {
      clock,
      topology,
      sampler: new CallSampler(clock),
      coRunners: new CoRunnerTracker(clock),
      onClosed: () => void seen.closed++,
      pool,
      partitions: new UnenforcedPartitions({ reason: 'a test' }, { topology }),
      loads: new DomainLoads({ clock, runTraffic: () => new Map() }),
    },
  );
  const after = async (_started: unknown) => {
    await clock.pass(50);
    return site
      .processes()
      .map(({ state }) => state)
      .sort()
      .join(' ');
  };
  const call = () => site.call({ requestId: random.id(), event: Buffer.from('1') });
  const lend = () =>
    site.lend({
      kind: 'pipes',
      gateway: { address: 'g' },
      onCache: ignore,
      onPause: () => {},
      onFrozen() {},
      onUse: ignore,
      onEnd: ignore,
      onRecall: () => void seen.recalled++,
    });
  return {
    site,
    pool,
    clock,
    seen,
    launched,
    observed,
    logs,
    after,
    call,
    lend,
    finish: () => finishers.shift()?.(),
  };
}
