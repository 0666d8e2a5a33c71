/** Tests how the worker coordinates the executor and the cache partitions. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { HeldLease } from '../../../../node/llc/partitions/held-lease.ts';
import {
  type EnforcementStatus,
  type PartitionLease,
  type PartitionRefusal,
  type PartitionRequest,
  unenforced,
} from '../../../../node/llc/partitions/types.ts';
import { UnenforcedPartitions } from '../../../../node/llc/partitions/unenforced.ts';
import type { Outcome } from '../../../../protocols/schema/outcome.ts';
import type { CacheUse } from '../../../../protocols/schema/run.ts';
import { freeWaysOf } from '../llc/partitions-rig.ts';
import { LaunchBench } from './launch-bench.ts';

const USE: CacheUse = {
  samples: 2,
  occupancyBytes: null,
  bandwidthBytesPerSecond: { last: 1, peak: 3, mean: 2 },
  localBandwidthBytesPerSecond: null,
};

/** Fake partitions that record their method calls and enforce nothing. */
class RecordingPartitions extends UnenforcedPartitions {
  readonly calls: string[] = [];
  failure: Error | null = null;
  requestedSlowdowns: PartitionRequest['slowdowns'];

  constructor() {
    super({ reason: 'noted' }, { topology: { domains: [{ id: 0, cpus: [], ways: 64, wayBytes: 1 }] } });
  }

  override async acquire(request: PartitionRequest): Promise<Outcome<PartitionLease, PartitionRefusal>> {
    const answer = await super.acquire(request);
    if (!answer.ok) return answer;
    const lease = HeldLease.of(answer.value);
    lease.join('partition', 'a-group', null, unenforced('noted'));
    lease.bandwidthPercent = lease.neededBandwidth;
    this.requestedSlowdowns = request.slowdowns;
    Object.defineProperty(lease, 'usualWays', { value: 7 });
    return answer;
  }

  override async enter(lease: PartitionLease, pid: number): Promise<EnforcementStatus> {
    // Records whether the exec is still to come. It reads cmdline, because only root may read the process's `exe`
    // link.
    const [command] = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
    this.calls.push(`enter ${lease.runId} ${command !== process.execPath}`);
    if (this.failure !== null) throw this.failure;
    return { enforcement: lease.enforcement, reason: lease.reason };
  }

  override async observe(): Promise<CacheUse> {
    this.calls.push('observe');
    return USE;
  }

  override async release(lease: PartitionLease): Promise<void> {
    this.calls.push(`release ${lease.runId}`);
    return super.release(lease);
  }
}

describe('a run in its partition', () => {
  test('a run starts inside its cache partition, reports whether that was enforced, and releases it', async () => {
    const partitions = new RecordingPartitions();
    await using bench = await LaunchBench.create({ partitions });
    const slowdowns = [2, 1];
    const known = { domain: 0, bandwidthBytesPerSecond: 30, slowdowns };
    const report = await bench.run('console.log(process.pid)', known);
    assert.deepEqual(partitions.calls, [`enter ${report.runId} true`, 'observe', `release ${report.runId}`]);
    assert.deepEqual(report.result?.cacheUse, USE);
    assert.equal(report.result?.bandwidthPercent, 30);
    assert.deepEqual([partitions.requestedSlowdowns, report.result?.usualWays], [slowdowns, 7]);
    assert.equal(report.stdout, `${report.result?.pid}\n`);
    assert.deepEqual([report.result?.enforcement, report.result?.enforcementReason], ['unenforced', 'noted']);
    assert.equal(freeWaysOf(partitions, 0), 64);
  });

  test('a run that cannot enter its cache partition fails with the reason and releases its cache ways', async () => {
    const partitions = new RecordingPartitions();
    partitions.failure = new Error('the group has vanished');
    await using bench = await LaunchBench.create({ partitions });
    const report = await bench.run('console.log(1)', { domain: 0 });
    assert.equal(report.state, 'failed');
    assert.match(report.error ?? '', /the group has vanished/);
    assert.equal(freeWaysOf(partitions, 0), 64);
  });
});
