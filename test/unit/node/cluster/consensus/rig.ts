/** Drivers with a virtual clock and an in-memory network. */

import type { Random } from '../../../../../node/base/lib/ports.ts';
import { ConsensusDriver } from '../../../../../node/cluster/consensus/driver.ts';
import type { LogStore } from '../../../../../node/cluster/consensus/log-store.ts';
import type { ConsensusOptions } from '../../../../../node/cluster/consensus/options.ts';
import type {
  NodeId,
  Restoration,
  SnapshotChunk,
  StateMachine,
} from '../../../../../node/cluster/consensus/types.ts';
import { prng } from '../../../../model/simulation/prng.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { MemoryLogStore } from '../../../../support/memory-log-store.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

/** Records the applied commands. Each result is their count so far. */
export class ListMachine implements StateMachine<number> {
  readonly applied: string[] = [];

  apply(data: Uint8Array): number {
    return this.applied.push(new TextDecoder().decode(data));
  }

  reset(): void {
    this.applied.length = 0;
  }

  /** One chunk per command, so that snapshots have many chunks. */
  snapshot(): Iterable<Uint8Array> {
    return [...this.applied].map((text) => new TextEncoder().encode(text));
  }

  restore(): Restoration {
    const texts: string[] = [];
    return {
      take: (chunk) => void texts.push(new TextDecoder('utf-8', { fatal: true }).decode(chunk)),
      finish: () => void this.applied.splice(0, Number.POSITIVE_INFINITY, ...texts),
    };
  }
}

export class RigNode implements AsyncDisposable {
  readonly id: NodeId;
  readonly machine = new ListMachine();
  readonly driver: ConsensusDriver<number>;
  readonly fatal: Error[] = [];

  constructor(rig: Rig, id: NodeId, store: LogStore, options: Partial<ConsensusOptions>) {
    this.id = id;
    this.driver = new ConsensusDriver<number>(
      { ...options, id, onFatal: (error) => this.fatal.push(error) },
      {
        store,
        clock: rig.clock,
        random: rig.random,
        link: { send: (to, frame) => rig.carry(id, to, frame) },
        machine: this.machine,
        fetchChunk: async (from, ...asked) => {
          if (!rig.isHeard(from, id)) return null;
          const part = await rig.node(from).driver.snapshotChunk(...asked);
          return part && rig.corrupt(part);
        },
        logger: { ...silentLogger, error: rig.tell, warn: rig.tell },
      },
    );
  }

  propose(text: string) {
    return this.driver.propose(new TextEncoder().encode(text));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.driver.stop();
  }
}

export class Rig implements AsyncDisposable {
  readonly clock = new FakeClock(0);
  readonly random: Random;
  readonly nodes = new Map<NodeId, RigNode>();
  readonly stores = new Map<NodeId, MemoryLogStore>();
  readonly #crashed: RigNode[] = [];
  /** Frames to and from these nodes are dropped. */
  readonly away = new Set<NodeId>();
  /** Whether node `to` can decode a frame. Frames that it cannot decode are dropped. */
  reads: (to: NodeId, frame: Uint8Array) => boolean = () => true;
  frames = 0;
  /** Lets a test alter or drop a snapshot chunk in transit. */
  corrupt: (part: SnapshotChunk) => SnapshotChunk | null = (part) => part;
  /** The fields of each logged warning and error. */
  readonly told: { readonly peer?: unknown }[] = [];
  readonly tell = (fields: object): void => void this.told.push(fields);

  constructor(seed = 1) {
    const dice = prng(seed);
    let ids = 0;
    this.random = { next: dice.next, id: () => String(++ids).padStart(32, '0') };
  }

  async add(id: NodeId, options: Partial<ConsensusOptions> = {}): Promise<RigNode> {
    const store = this.stores.get(id) ?? new MemoryLogStore();
    this.stores.set(id, store);
    const node = new RigNode(this, id, store, options);
    this.nodes.set(id, node);
    await node.driver.start();
    return node;
  }

  node(id: NodeId): RigNode {
    const node = this.nodes.get(id);
    if (node === undefined) throw new Error(`no node ${id}`);
    return node;
  }

  /** Builds a cluster of voters by adding each node to the first one, which leads. */
  async cluster(
    ids: readonly NodeId[],
    options: Partial<ConsensusOptions> = {},
  ): Promise<readonly RigNode[]> {
    const nodes: RigNode[] = [];
    for (const id of ids) nodes.push(await this.add(id, options));
    const [first, ...others] = nodes;
    if (first === undefined) return nodes;
    await first.driver.bootstrap();
    await this.clock.until(() => first.driver.status().ready);
    for (const { id, driver } of others) {
      driver.introduce([first.id]);
      for (const type of ['add-learner', 'promote'] as const) {
        const changed = first.driver.changeConfiguration({ type, node: id });
        await this.clock.pass(20);
        const outcome = await changed;
        if (!outcome.ok) throw new Error(`${type} ${id}: ${outcome.error.code}`);
      }
    }
    return nodes;
  }

  /** Simulates a machine crash: the node disappears, and its unsynced writes are lost. */
  crash(id: NodeId): void {
    this.#crashed.push(this.node(id));
    this.nodes.delete(id);
    const store = this.stores.get(id);
    if (store !== undefined) this.stores.set(id, new MemoryLogStore(store.crash()));
  }

  leader(): RigNode | undefined {
    return [...this.nodes.values()].find(({ driver, id }) => !this.away.has(id) && driver.status().ready);
  }

  isHeard(from: NodeId, to: NodeId): boolean {
    return !this.away.has(from) && !this.away.has(to) && this.nodes.has(from);
  }

  carry(from: NodeId, to: NodeId, frame: Uint8Array): void {
    this.frames++;
    const sender = this.nodes.get(from);
    // A crashed node keeps running in this process, but its frames are dropped.
    if (sender === undefined) return;
    queueMicrotask(() => {
      if (this.away.has(from) || this.away.has(to) || this.nodes.get(from) !== sender) return;
      if (this.reads(to, frame)) this.nodes.get(to)?.driver.receive(from, frame);
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // A failed test may have left writes pending, which would block `stop`.
    for (const store of this.stores.values()) {
      store.autoSync = true;
      store.sync();
    }
    for (const node of [...this.nodes.values(), ...this.#crashed]) await node.driver.stop();
  }
}
