/** Who may call one resident process: the gateways that have borrowed it, and the one user of its pipes. */
import type { Cancel } from '../../base/lib/ports.ts';
import type { Fault } from '../process/faults.ts';
import type { ProcessEnd } from '../process/launch.ts';
import type { PipeReference } from '../process/process-port.ts';

export interface LoanEnd {
  readonly fault: Fault | null;
  readonly end: ProcessEnd | null;
}

/** A gateway that calls a process itself. */
export interface ProcessBorrower {
  /** Asks the borrower to start no further call and to return the process. */
  onRecall(): void;
  /** Called when the process has ended. The borrower must still return the process. */
  onEnd(end: LoanEnd): void;
}

/** A gateway, as the user of a process's pipes. Other gateways and the daemon pass their calls to this address. */
export interface PipeUser {
  readonly address: string;
}

export interface PipeClaim {
  readonly references: readonly PipeReference[];
  readonly release: Cancel;
}

interface Pipes {
  /** Returns nothing if the pipes cannot be handed over now. */
  lend(): readonly PipeReference[] | null | undefined;
  takeBack(): void;
}

export class PipeClaims {
  readonly #pipes: Pipes;
  #held: {
    readonly user: PipeUser | null;
    readonly references: readonly PipeReference[];
    claims: number;
  } | null = null;

  constructor(pipes: Pipes) {
    this.#pipes = pipes;
  }

  get user(): PipeUser | null | undefined {
    return this.#held?.user;
  }

  /** See `HandlerProcess.claimPipes`. */
  claim(user: PipeUser | null): PipeClaim | null {
    if (this.#held === null) {
      const references = user === null ? [] : this.#pipes.lend();
      this.#held = references ? { user, references, claims: 0 } : null;
    }
    const held = this.#held;
    if (held === null || held.user !== user) return null;
    held.claims += 1;
    const release = (): void => {
      if (--held.claims > 0) return;
      this.#held = null;
      if (user !== null) this.#pipes.takeBack();
    };
    return { references: held.references, release };
  }
}
