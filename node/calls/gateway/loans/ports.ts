/** How a gateway reaches the processes that it has borrowed. */

import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import { TenantLru } from '../../../base/lib/tenant-shares.ts';
import { Dialer } from '../../../worker/exec/resident/dialer.ts';
import { thaw } from '../../../worker/exec/resident/freezer.ts';
import { openLentPipes } from '../../../worker/exec/resident/pipes.ts';
import { sampleTree } from '../../../worker/exec/resident/sample.ts';
import { PooledServerPort } from '../../../worker/exec/resident/server-port.ts';
import type {
  Frozen,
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
export const RESTING = { max: 128, ttlMs: 60_000 };

export class RestingPipes<Pipes extends Pick<PacedPipes, 'closeIfResting'>> {
  readonly #clock: Pick<Clock, 'after'>;
  readonly #byProcess = new TenantLru<string, { readonly pipes: Pipes; readonly close: Cancel }>(
    RESTING.max,
    ({ close }) => close(),
  );

  constructor(clock: Pick<Clock, 'after'>) {
    this.#clock = clock;
  }

  get(process: string): Pipes | undefined {
    return this.#byProcess.peek(process)?.pipes;
  }

  add(tenant: string, process: string, pipes: Pipes): void {
    if (this.get(process) === pipes) return;
    this.delete(process);
    const cancel = this.#clock.after(RESTING.ttlMs, () => this.delete(process));
    const close = (): void => {
      cancel();
      pipes.closeIfResting();
    };
    this.#byProcess.set(tenant, process, { pipes, close });
  }

  /** Closes the pipes, unless they were woken. */
  delete(process: string): void {
    this.#byProcess.peek(process)?.close();
    this.#byProcess.delete(process);
  }

  clear(): void {
    for (const process of this.#byProcess.keys()) this.delete(process);
  }
}

export interface LoanPorts {
  /** @throws if the pipes are gone, or are not the expected ones */
  openPipes(
    terms: { readonly process: string; readonly pipes: readonly PipeReference[] },
    reader: PipeReader,
    tenant: string,
  ): LentPipes;
  openServer(address: ServerAddress): ServerPort;
  thaw(frozen: Frozen): void;
  /** Returns the totals of a process and its descendants, or null if the process is gone. */
  sample(pid: number): ProcessSample | null;
}

export function systemLoanPorts(daemonPid: number, clock: Clock): LoanPorts & Disposable {
  const resting = new RestingPipes<PacedPipes>(clock);
  return {
    openPipes({ process, pipes: references }, reader, tenant) {
      const open = (listener: ProcessListener) => openLentPipes(daemonPid, references, listener, clock);
      const pipes: PacedPipes =
        resting.get(process) ?? new PacedPipes(open, () => resting.add(tenant, process, pipes), clock);
      pipes.wake(reader);
      resting.delete(process);
      return pipes;
    },
    openServer: (address) => new PooledServerPort(() => new Dialer(address), clock),
    thaw,
    sample: sampleTree,
    [Symbol.dispose]: () => resting.clear(),
  };
}
