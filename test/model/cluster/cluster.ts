/** A cluster of simulated nodes. CONTRIBUTING.md says what is real in it. */
import './runtime/install.ts';
import assert from 'node:assert/strict';
import { Repository } from '../../../node/cluster/recovery/repository/repository.ts';
import { sourceIn } from '../../../node/cluster/recovery/repository/restore-source.ts';
import { type Restored, type RestoreOptions, restore } from '../../../node/cluster/recovery/restore.ts';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import type { Flags, SimulatedNode } from './node.ts';
import { logOpener, randomOf } from './ports/system.ts';
import type { Timeline } from './ports/timeline.ts';
import { World } from './world.ts';

export interface RestoreOrder extends Pick<RestoreOptions, 'isRehearsal'> {
  readonly address: string;
  readonly password: string;
  readonly atMs?: number;
}

export class SimulatedCluster implements Disposable {
  readonly world: World;
  readonly time: Timeline;
  readonly flags: Flags;
  readonly nodes: SimulatedNode[] = [];

  constructor(world: World, flags: Flags = {}) {
    this.world = world;
    this.time = world.time;
    this.flags = flags;
  }

  /** Starts `size` nodes in a new world, and waits until they have their voters. */
  static async of(size: number, flags: Flags = {}, seed = 1): Promise<SimulatedCluster> {
    const cluster = new SimulatedCluster(new World(seed), flags);
    await cluster.grow(size);
    return cluster;
  }

  get first(): SimulatedNode {
    return this.nodes[0] ?? assert.fail('the cluster has no node');
  }

  get up(): SimulatedNode[] {
    return this.nodes.filter(({ isUp }) => isUp);
  }

  /** Returns a machine whose daemon has not been started. */
  add(flags: Flags = {}): SimulatedNode {
    const node = this.world.addMachine({ ...this.flags, ...flags });
    this.nodes.push(node);
    return node;
  }

  /** Starts a node that joins with the founder's token. */
  join(flags: Flags = {}): Promise<SimulatedNode> {
    return this.add({
      join: this.up.map((node) => node.meshTarget),
      tokenFile: this.first.tokenFile,
      ...flags,
    }).start();
  }

  async grow(size: number): Promise<void> {
    if (this.nodes.length === 0) await this.add().start();
    while (this.nodes.length < size) await this.join();
    const voters = Math.min(Number(this.flags.voters ?? 5), size - 1 + (size % 2));
    const isComplete = ({ parts: { consensus, stateStore, statusCache } }: SimulatedNode): boolean =>
      consensus.status().configuration.voters.length === voters &&
      stateStore.featureLevel === SUPPORTED_LEVEL &&
      this.up.every(({ id }) => statusCache.get(id) !== undefined);
    await this.time.until(`${voters} voters`, () => this.up.every(isComplete));
  }

  /** Waits until the running nodes among `some` agree that one of them is the master, and returns it. */
  master(some: readonly SimulatedNode[] = this.nodes): Promise<SimulatedNode> {
    return this.time.until('one master that every node knows', () => {
      const among = some.filter(({ isUp }) => isUp);
      const master = among.find(({ parts }) => parts.master() !== null);
      return among.every(({ parts }) => parts.consensus.status().leader === master?.id) && master;
    });
  }

  async follower(): Promise<SimulatedNode> {
    const master = await this.master();
    return this.up.find((node) => node !== master) ?? assert.fail('the cluster has no follower');
  }

  async untilStatesAreEqual(): Promise<void> {
    const fingerprints = () => new Set(this.up.map(({ parts }) => parts.stateStore.fingerprint()));
    await this.time.until('the same state on all nodes', () => fingerprints().size === 1);
  }

  /** Does what `fsched restore` does with a repository, on a new machine, and starts that as a cluster of its own. */
  async restore({ address, password, atMs, ...rest }: RestoreOrder): Promise<[SimulatedCluster, Restored]> {
    const { world, time } = this;
    const copy = new SimulatedCluster(world, this.flags);
    const node = copy.add();
    const credentials = { password };
    const repository = new Repository(world.outside.repositories.resticFor({ address, credentials }, time));
    const ports = { clock: time, random: randomOf(world.random), openLogStore: logOpener(world, time) };
    const file = await time.during('the catalog', sourceIn(repository, { address, credentials, atMs }));
    const restored = await time.during(
      'the restore',
      restore({ ...rest, file, dataDir: node.dataDir }, ports),
    );
    await node.start();
    return [copy, restored];
  }

  /** Ends the whole world. */
  [Symbol.dispose](): void {
    this.world[Symbol.dispose]();
  }
}
