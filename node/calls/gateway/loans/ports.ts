/** How a gateway reaches the processes that it has borrowed. */

import { LRUCache } from 'lru-cache';
import type { Clock } from '../../../base/lib/ports.ts';
import { openLentPipes } from '../../../worker/exec/resident/pipes.ts';
import { sampleTree } from '../../../worker/exec/resident/sample.ts';
import { PooledServerPort } from '../../../worker/exec/resident/server-port.ts';
import type {
  PipeReference,
  ProcessListener,
  ProcessSample,
  ServerAddress,
  ServerPort,
} from '../../../worker/process/process-port.ts';
import type { LentPipes, PipeReader } from './paced-pipes.ts';
import { PacedPipes } from './paced-pipes.ts';

/**
 * The pipes of this many processes stay open for this long without a loan, and are then not read. Opening them would
 * cost more than the rest of an infrequent call.
 */
const RESTING = { max: 128, ttl: 60_000 };

export interface LoanPorts {
  /** @throws if the pipes are gone, or are not the expected ones */
  openPipes(
    terms: { readonly process: string; readonly pipes: readonly PipeReference[] },
    reader: PipeReader,
  ): LentPipes;
  openServer(address: ServerAddress): ServerPort;
  /** Returns the totals of a process and its descendants, or null if the process is gone. */
  sample(pid: number): ProcessSample | null;
}

export function systemLoanPorts(daemonPid: number, clock: Clock): LoanPorts & Disposable {
  const resting = new LRUCache<string, PacedPipes>({
    ...RESTING,
    ttlAutopurge: true,
    disposeAfter: (pipes) => pipes.closeIfResting(),
  });
  return {
    openPipes({ process, pipes: references }, reader) {
      const open = (listener: ProcessListener) => openLentPipes(daemonPid, references, listener, clock);
      const pipes = resting.get(process) ?? new PacedPipes(open, () => resting.set(process, pipes), clock);
      pipes.wake(reader);
      resting.delete(process);
      return pipes;
    },
    openServer: (address) => new PooledServerPort(address, clock),
    sample: sampleTree,
    [Symbol.dispose]: () => resting.clear(),
  };
}
