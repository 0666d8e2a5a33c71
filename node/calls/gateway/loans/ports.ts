/** How a gateway reaches the processes that it has borrowed. */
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
} from '../../../worker/handlers/process-port.ts';
import { type LentPipes, orderPipes } from './ordered-pipes.ts';

export interface LoanPorts {
  /** @throws if the pipes are gone, or are not the expected ones */
  openPipes(pipes: readonly PipeReference[], listener: ProcessListener): LentPipes;
  openServer(address: ServerAddress): ServerPort;
  /** Returns the totals of a process and its descendants, or null if the process is gone. */
  sample(pid: number): ProcessSample | null;
}

export const systemLoanPorts = (daemonPid: number, clock: Clock): LoanPorts => ({
  openPipes: (pipes, listener) =>
    orderPipes((own) => openLentPipes(daemonPid, pipes, own, clock), listener, clock),
  openServer: (address) => new PooledServerPort(address, clock),
  sample: sampleTree,
});
