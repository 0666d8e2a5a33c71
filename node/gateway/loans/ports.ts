/** How a gateway reaches the processes that it has borrowed. */
import type { Clock } from '../../lib/ports.ts';
import { openLentPipes } from '../../worker/exec/resident/pipes.ts';
import type { PipeReference, ProcessListener } from '../../worker/handlers/process-port.ts';
import { type LentPipes, orderPipes } from './ordered-pipes.ts';

export interface LoanPorts {
  /** @throws if the pipes are gone, or are not the expected ones */
  openPipes(pipes: readonly PipeReference[], listener: ProcessListener): LentPipes;
}

export const systemLoanPorts = (daemonPid: number, clock: Clock): LoanPorts => ({
  openPipes: (pipes, listener) =>
    orderPipes((own) => openLentPipes(daemonPid, pipes, own, clock), listener, clock),
});
