/**
 * The synchronous half of the driver. It enforces the order contract of `Effects` between the core and a disk with one
 * write in flight. It uses no promises or timers, so the simulator runs it unchanged.
 */
import type { RaftCore } from './core.ts';
import {
  type Behind,
  type Effects,
  type Input,
  type Message,
  mergePersists,
  type Outgoing,
  type Persist,
  type Proposed,
} from './messages.ts';
import type { DroppedMessage } from './protocol-violations.ts';
import type { Entry, NodeId } from './types.ts';

export interface ReplicaPorts {
  /**
   * Begins one atomic, synced write; `written` is called when it is on disk. At most one write is in flight at a time.
   */
  write(persist: Persist): void;
  send(to: NodeId, message: Message): void;
  apply(entry: Entry): void;
  /** Reports that this node needs a snapshot. May be called repeatedly. */
  behind(behind: Behind): void;
  /** Reports that the message that the core has just processed was dropped as a protocol violation. */
  refused(refused: DroppedMessage): void;
}

export class Replica {
  readonly #core: RaftCore;
  readonly #ports: ReplicaPorts;
  #inFlight: Persist | null = null;
  /** The next write. It merges the persist effects that arrived while the previous write was in flight. */
  #waiting: Persist | null = null;
  /** Messages that wait for the disk, by ascending `after`. */
  #held: Outgoing[] = [];

  constructor(core: RaftCore, ports: ReplicaPorts) {
    this.#core = core;
    this.#ports = ports;
  }

  /** Applies the entries that are already known to be committed. Call once, before any input. */
  begin(): void {
    this.#execute(this.#core.begin());
  }

  step(input: Input): Proposed | null {
    const effects = this.#core.step(input);
    this.#execute(effects);
    return effects.proposed;
  }

  /** Call when the write in flight is on disk. */
  written(): void {
    const done = this.#inFlight;
    if (done === null) return;
    this.#inFlight = null;
    while (this.#held[0] !== undefined && this.#held[0].after <= done.sequence) {
      const { to, message } = this.#held[0];
      this.#held.shift();
      this.#ports.send(to, message);
    }
    this.step({ type: 'persisted', sequence: done.sequence });
    this.#startWrite();
  }

  #execute({ persist, messages, committed, refused, behind }: Effects): void {
    if (refused !== null) this.#ports.refused(refused);
    if (persist !== null) this.#waiting = mergePersists(this.#waiting, persist);
    for (const outgoing of messages) {
      if (outgoing.after === 0) this.#ports.send(outgoing.to, outgoing.message);
      else this.#held.push(outgoing);
    }
    for (const entry of committed) this.#ports.apply(entry);
    if (behind !== null) this.#ports.behind(behind);
    this.#startWrite();
  }

  #startWrite(): void {
    if (this.#inFlight !== null || this.#waiting === null) return;
    this.#inFlight = this.#waiting;
    this.#waiting = null;
    this.#ports.write(this.#inFlight);
  }
}
