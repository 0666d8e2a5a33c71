/** One simulated node: the real core and replica on a simulated disk, with crashes. */

import { decodeMessage, encodeMessage } from '../../../node/cluster/consensus/codec.ts';
import type { RaftCore } from '../../../node/cluster/consensus/core.ts';
import type { CoreOptions } from '../../../node/cluster/consensus/core-state.ts';
import type { Behind, Input, Message, Persist, Proposed } from '../../../node/cluster/consensus/messages.ts';
import type { DroppedMessage } from '../../../node/cluster/consensus/protocol-violations.ts';
import { Replica } from '../../../node/cluster/consensus/replica.ts';
import type { StatusHead } from '../../../node/cluster/consensus/status-view.ts';
import type { Checkpoint, Entry, NodeId, Snapshot } from '../../../node/cluster/consensus/types.ts';
import { MemoryDisk } from '../../support/memory-log-store.ts';
import type { VirtualClock } from '../../support/virtual-clock.ts';
import type { Checks } from './checker.ts';
import type { Prng } from './prng.ts';
import type { SimMachine } from './sim-machine.ts';

/** The ways in which a disk may violate its contract. They test that the checker detects the consequences. */
export type DiskBug = 'none' | 'says synced before it is' | 'forgets the vote' | 'loses the last entry';

export interface DiskFaults {
  readonly delayMs: number;
  readonly stallChance: number;
  readonly stallMs: number;
}

/** The policy for snapshots and log compaction. */
export interface SnapshotPolicy {
  /** The number of entries between two snapshots. 0 disables snapshots. */
  readonly every: number;
  readonly trailingEntries: number;
}

export type NewCore = (...given: ConstructorParameters<typeof RaftCore>) => RaftCore;

export interface SimNodeWorld {
  readonly clock: VirtualClock;
  readonly random: Prng;
  readonly diskBug: DiskBug;
  /** Whether every message is encoded and decoded. */
  readonly useCodec: boolean;
  readonly machine: SimMachine;
  readonly snapshots: SnapshotPolicy;
  readonly newCore: NewCore;
  /** Returns the disk of another node, or null if that node is down. */
  diskOf(id: NodeId): MemoryDisk | null;
  /** Called after a node installs a peer's snapshot. The node forgets its pending proposals at that point. */
  installed(node: SimNode): void;
  checker(): Checks;
  diskFaults(): DiskFaults;
  send(from: NodeId, to: NodeId, message: Message): void;
  /** Called after the node has applied an entry. */
  applied(node: SimNode, entry: Entry): void;
  refused(node: SimNode, refused: DroppedMessage): void;
  /** Called after each step of the node's Raft core. */
  stepped(node: SimNode): void;
  /** Called at the start of a disk write that takes `ms`. */
  writing(node: SimNode, persist: Persist, ms: number): void;
}

export class SimNode {
  readonly id: NodeId;
  readonly disk = new MemoryDisk();
  readonly machine: SimMachine;
  alive = false;
  /** Whether the node is stopped permanently. */
  retired = false;
  applied = 0;
  /** Incremented each time the node starts, so that events from before a restart are ignored. */
  #incarnation = 0;
  #core: RaftCore | null = null;
  #replica: Replica | null = null;
  #inFlight: Persist | null = null;
  #isSnapshotting = false;
  #tickMs = 0;
  readonly #options: CoreOptions;
  readonly #world: SimNodeWorld;

  constructor(options: CoreOptions, world: SimNodeWorld) {
    this.id = options.id;
    this.machine = world.machine;
    this.#options = options;
    this.#world = world;
  }

  get core(): RaftCore {
    if (this.#core === null) throw new Error(`${this.id} never started`);
    return this.#core;
  }

  head(): StatusHead {
    return this.core.head();
  }

  start(tickMs: number): void {
    if (this.retired) return;
    const incarnation = ++this.#incarnation;
    this.#tickMs = tickMs;
    this.#isSnapshotting = false;
    this.alive = true;
    this.machine.reset();
    const { hardState, entries, base, image } = this.disk;
    this.applied = image?.at.index ?? base.index;
    if (image !== null) restore(this.machine, this.disk);
    const votedFor = this.#world.diskBug === 'forgets the vote' ? null : hardState.votedFor;
    const seed = {
      hardState: { ...hardState, votedFor },
      base,
      entries: [...entries],
      appliedIndex: this.applied,
      lost: this.disk.lost,
    };
    this.#core = this.#world.newCore(this.#options, seed, this.#world.random);
    this.#replica = new Replica(this.#core, {
      write: (persist) => this.#write(persist),
      send: (to, message) => this.#send(to, message),
      apply: (entry) => this.#apply(entry),
      refused: (refused) => this.#world.refused(this, refused),
      behind: (behind) => this.#installSnapshot(behind, incarnation),
    });
    this.#replica.begin();
    const tick = (): void => {
      if (this.#incarnation !== incarnation || !this.alive) return;
      this.step({ type: 'tick' });
      this.#world.clock.after(tickMs, tick);
    };
    this.#world.clock.after(this.#world.random.next() * tickMs, tick);
  }

  /** Cuts the power. The write in flight may or may not reach the disk, and all other state in memory is lost. */
  crash(): void {
    if (!this.alive) return;
    this.alive = false;
    const { diskBug, random } = this.#world;
    if (this.#inFlight !== null && random.chance(0.5)) this.disk.write(this.#inFlight);
    if (diskBug === 'loses the last entry' && this.disk.entries.length > 1) {
      this.disk.entries.pop();
      const lastIndex = this.disk.base.index + this.disk.entries.length;
      const commitIndex = Math.min(this.disk.hardState.commitIndex, lastIndex);
      this.disk.hardState = { ...this.disk.hardState, commitIndex };
    }
    this.#inFlight = null;
  }

  step(input: Input): Proposed | null {
    if (!this.alive || this.#replica === null) return null;
    const proposed = this.#replica.step(input);
    if (!this.#core?.abstains) this.disk.lost = null;
    this.#world.stepped(this);
    this.#takeSnapshot();
    return proposed;
  }

  /** As in production, the snapshot is written while the log grows, and is adopted once its entries are durable. */
  #takeSnapshot(): void {
    const { snapshots, clock, random } = this.#world;
    const since = this.applied - (this.disk.image?.at.index ?? 0);
    if (snapshots.every === 0 || this.#isSnapshotting || since < snapshots.every) return;
    this.#isSnapshotting = true;
    const incarnation = this.#incarnation;
    const at = this.core.checkpointAt(this.applied);
    const chunks = [...this.machine.snapshot()];
    const finish = (): void => {
      if (this.#incarnation !== incarnation || !this.alive) return;
      if (this.core.durableIndex < at.index) {
        clock.after(5, finish);
        return;
      }
      const base = this.core.checkpointAt(
        Math.max(this.core.log.baseIndex, at.index - snapshots.trailingEntries),
      );
      store(this.disk, at.index, chunks);
      this.disk.begin({ image: snapshotOf(at, chunks), base, hardState: null });
      this.#isSnapshotting = false;
      this.step({ type: 'compacted', index: base.index });
    };
    clock.after(random.next() * 20, finish);
  }

  /** Atomically replaces the log with the leader's snapshot. */
  #installSnapshot({ leader, index }: Behind, incarnation: number): void {
    if (this.#isSnapshotting) return;
    this.#isSnapshotting = true;
    const { clock, random, diskOf, installed } = this.#world;
    clock.after(random.next() * 40, () => {
      if (this.#incarnation !== incarnation || !this.alive) return;
      this.#isSnapshotting = false;
      const theirs = diskOf(leader);
      const image = theirs?.image ?? null;
      if (theirs === null || image === null || image.at.index < index) return;
      const { term, votedFor, commitIndex } = this.core.hardState();
      if (image.at.index <= commitIndex || image.at.term > term) return;
      if (this.#inFlight !== null) this.disk.write(this.#inFlight);
      this.#inFlight = null;
      store(this.disk, image.at.index, chunksOf(theirs));
      const hardState = { term, votedFor, commitIndex: image.at.index };
      this.disk.begin({ image, base: image.at, hardState });
      installed(this);
      this.start(this.#tickMs);
    });
  }

  #write(persist: Persist): void {
    const incarnation = this.#incarnation;
    this.#inFlight = persist;
    const { clock, random, diskBug } = this.#world;
    const { delayMs, stallChance, stallMs } = this.#world.diskFaults();
    const delay = 0.2 + random.next() * (random.chance(stallChance) ? stallMs : delayMs);
    this.#world.writing(this, persist, delay);
    const done = (): void => {
      if (this.#incarnation !== incarnation || !this.alive) return;
      this.disk.write(persist);
      this.#inFlight = null;
      this.#replica?.written();
      this.#world.stepped(this);
    };
    if (diskBug === 'says synced before it is') {
      // The write becomes durable 20 ms later, in order. A crash before then loses acknowledged data.
      clock.after(20, () => {
        if (this.#incarnation === incarnation && this.alive) this.disk.write(persist);
      });
      this.#inFlight = null;
      clock.after(0, () => {
        if (this.#incarnation !== incarnation || !this.alive) return;
        this.#replica?.written();
        this.#world.stepped(this);
      });
      return;
    }
    clock.after(delay, done);
  }

  #send(to: NodeId, message: Message): void {
    this.#world.checker().sends(this.id, to, message);
    this.#world.send(this.id, to, this.#world.useCodec ? throughBytes(message) : message);
  }

  #apply(entry: Entry): void {
    this.#world.checker().applies(this, entry);
    this.applied = entry.index;
    if (entry.kind === 'command') this.machine.apply(entry.data, entry.index);
    this.#world.applied(this, entry);
  }
}

const snapshotOf = (at: Checkpoint, chunks: readonly Uint8Array[]): Snapshot => ({
  at,
  chunks: chunks.length,
  bytes: chunks.reduce((sum, { length }) => sum + length, 0),
});

function store(disk: MemoryDisk, index: number, chunks: readonly Uint8Array[]): void {
  for (const [number, chunk] of chunks.entries()) disk.chunks.set(`${index}/${number}`, chunk);
}

function chunksOf({ image, chunks }: MemoryDisk): Uint8Array[] {
  return Array.from({ length: image?.chunks ?? 0 }, (_, number) => {
    const chunk = chunks.get(`${image?.at.index}/${number}`);
    if (chunk === undefined) throw new Error('an image on disk is not whole');
    return chunk;
  });
}

function restore(machine: SimMachine, disk: MemoryDisk): void {
  const restoration = machine.restore(disk.image?.at.index ?? 0);
  for (const chunk of chunksOf(disk)) restoration.take(chunk);
  restoration.finish();
}

function throughBytes(message: Message): Message {
  const decoded = decodeMessage(encodeMessage(message));
  if (!decoded.ok) throw new Error(`the codec doesn't read what it wrote: ${decoded.error.message}`);
  return decoded.value;
}
