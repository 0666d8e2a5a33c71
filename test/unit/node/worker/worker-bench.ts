/** A real worker with fake programs, files and master. */

import { SiteSet } from '../../../../node/calls/host/site-set.ts';
import { UnenforcedPartitions } from '../../../../node/llc/partitions/unenforced.ts';
import type { Topology } from '../../../../node/llc/types.ts';
import { AttemptService } from '../../../../node/worker/attempt-service.ts';
import type { Delivery } from '../../../../node/worker/outbox.ts';
import type { AttemptReport, Dispatch, StartedNotice } from '../../../../protocols/schema/attempt.ts';
import { fail } from '../../../../protocols/schema/outcome.ts';
import { dispatchOf } from '../../../support/builders/entities.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import { FakeExecutor } from './fakes.ts';

const TOPOLOGY: Topology = {
  domains: [
    { id: 0, cpus: [0, 1], ways: 8, wayBytes: 1024 },
    { id: 16, cpus: [2], ways: 4, wayBytes: 1024 },
  ],
  source: 'sysfs',
  cpuModel: 'Example',
};

export class WorkerBench implements AsyncDisposable {
  readonly clock = new FakeClock(0);
  readonly executor = new FakeExecutor();
  readonly reports: AttemptReport[] = [];
  readonly started: StartedNotice[] = [];
  changes = 0;
  answer: (report: AttemptReport) => Promise<Delivery> = async () => 'accepted';
  shortage: string | null = null;
  taskFile: () => Promise<string | null> = async () => '/shelf/file';
  readEvent: (blob: { sha256: string }) => Promise<string | null> = async () => null;
  readonly partitions = new UnenforcedPartitions({ reason: 'no CAT here' }, { topology: TOPOLOGY });
  readonly worker = new AttemptService(
    { outputLimitBytes: 100 },
    {
      clock: this.clock,
      random: { next: () => 0.5, id: () => 'id' },
      logger: silentLogger,
      topology: TOPOLOGY,
      partitions: this.partitions,
      executor: this.executor,
      instrument: () => fail('It measures nothing.'),
      shortage: () => this.shortage,
      taskFile: () => this.taskFile(),
      readEvent: (blob) => this.readEvent(blob),
      onChange: () => {
        this.changes++;
      },
      deliverStarted: (notice) => this.started.push(notice),
      deliverReport: (report) => {
        this.reports.push(report);
        return this.answer(report);
      },
    },
  );
  readonly sites = this.worker.attach((resources) => new SiteSet(resources));

  static async create(): Promise<WorkerBench> {
    const bench = new WorkerBench();
    await bench.worker.start();
    return bench;
  }

  /** Sends a dispatch and returns `ok`, or the code of the refusal. */
  async dispatch(changes: Partial<Dispatch> = {}): Promise<string> {
    const outcome = await this.worker.dispatch(dispatchOf(changes));
    await settled();
    return outcome.ok ? 'ok' : outcome.error.code;
  }

  free(): number[] {
    return this.worker.capacity().domains.map((domain) => domain.freeWays);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.worker.stop();
  }
}
