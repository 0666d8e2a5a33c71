/** Injects random faults, and can repair all of them. */
import { applyChange } from '../../../node/cluster/consensus/configuration.ts';
import type { Configuration, ConfigurationChange } from '../../../node/cluster/consensus/types.ts';
import type { VirtualClock } from '../../support/virtual-clock.ts';
import type { Client } from './client.ts';
import type { Network } from './network.ts';
import type { Prng } from './prng.ts';
import { type Scenario, TICK_MS } from './scenario.ts';
import type { SimNode } from './sim-node.ts';

export interface NemesisWorld {
  readonly clock: VirtualClock;
  readonly random: Prng;
  readonly scenario: Scenario;
  readonly network: Pick<Network<unknown>, 'cut' | 'heal'>;
  readonly nodes: readonly SimNode[];
  readonly client: Client;
  /**
   * The generator for random leadership transfers, or null for no transfers. It is separate, so that transfers do not
   * change the other random draws.
   */
  readonly transfers: Prng | null;
  /** Whether the other nodes notice at once that a node is isolated. The isolated node never notices. */
  readonly breaksLinks: boolean;
  /**
   * The random generator that decides when a disk loses the end of its log, or null if disks lose nothing. It is a
   * separate generator, so that the losses do not change the other random draws.
   */
  readonly damages: Prng | null;
  /** Returns the next configuration change towards making every node a member. */
  plan(leader: SimNode): ConfigurationChange | null;
  /** Whether a random membership change may produce this configuration. */
  allowsConfiguration(configuration: Configuration): boolean;
  log(line: string): void;
}

export class Nemesis {
  readonly #world: NemesisWorld;
  #over = false;

  constructor(world: NemesisWorld) {
    this.#world = world;
  }

  begin(): void {
    const { clock, random, scenario } = this.#world;
    const strike = (): void => {
      if (this.#over) return;
      this.#injectFault();
      clock.after(random.next() * 2 * scenario.nemesisMs, strike);
    };
    clock.after(random.next() * 300, strike);
    if (this.#world.transfers !== null) this.#transferForEver(this.#world.transfers);
  }

  /** Transfers leadership to random nodes, including those that are down, far behind or not voters. */
  #transferForEver(random: Prng): void {
    const { clock, nodes, scenario, log } = this.#world;
    const transfer = (): void => {
      if (this.#over) return;
      const to = random.pick(nodes).id;
      for (const node of nodes) {
        if (!node.alive || node.step({ type: 'transfer', to })?.accepted !== 1) continue;
        log(`${node.id} hands over to ${to}`);
        // A leader often stops after a transfer, and then other nodes campaign in the same term.
        for (const other of nodes) {
          if (random.chance(0.5)) continue;
          const lost = () => other.step({ type: 'peer-unreachable', peer: node.id });
          clock.after(random.next() * 20, lost);
        }
      }
      clock.after(random.next() * 2 * scenario.nemesisMs, transfer);
    };
    transfer();
  }

  /** Restores all links and restarts all nodes. */
  end(): void {
    this.#over = true;
    this.#world.network.heal();
    for (const node of this.#world.nodes) this.#restart(node);
  }

  /** Called when a node starts a disk write. Occasionally cuts the node's power in the middle of that write. */
  writing(node: SimNode, votes: boolean, ms: number): void {
    const { clock, random, scenario } = this.#world;
    if (this.#over || !random.chance(scenario.powerCutChance * (votes ? 10 : 1))) return;
    clock.after(random.next() * ms, () => {
      if (this.#over || !node.alive) return;
      this.#crash(node);
      clock.after(random.next() * 10, () => this.#restart(node));
    });
  }

  #injectFault(): void {
    const { random, scenario, nodes } = this.#world;
    const dice = random.next();
    if (dice < 0.3) this.#crash(this.#victim());
    else if (dice < 0.55) this.#restart(random.pick(nodes));
    else if (dice < 0.65) this.#isolate(this.#victim());
    else if (dice < 0.72) this.#split();
    else if (dice < 0.78) this.#cutOneWay();
    else if (dice < 0.88) this.#world.network.heal();
    else if (dice < 0.9) this.#falseHint();
    else if (scenario.changesMembers) this.#changeMembers();
  }

  /** Picks the target of a fault. Leaders are picked more often than other nodes. */
  #victim(): SimNode {
    const { random, nodes } = this.#world;
    const leader = nodes.find((node) => node.alive && node.head().role === 'leader');
    return leader !== undefined && random.chance(0.5) ? leader : random.pick(nodes);
  }

  #crash(node: SimNode): void {
    if (!node.alive) return;
    const { clock, random, scenario, nodes, client, log } = this.#world;
    log(`crash ${node.id}`);
    node.crash();
    client.crashed(node);
    this.#damage(node);
    for (const other of nodes) {
      if (!random.chance(scenario.hintChance)) continue;
      clock.after(random.next() * 5, () => other.step({ type: 'peer-unreachable', peer: node.id }));
    }
    if (random.chance(0.6)) clock.after(random.next() * 400, () => this.#restart(node));
  }

  /**
   * Damages at most one disk at a time. A damaged voter abstains, and with two of them the cluster might never elect a
   * leader to repair their logs.
   */
  #damage(node: SimNode): void {
    const { damages, nodes, log } = this.#world;
    if (damages === null || damages.chance(0.5) || nodes.some(({ disk }) => disk.lost !== null)) return;
    const count = damages.between(1, 20);
    node.disk.loseEnd(count);
    log(`${node.id} has lost its last ${count} entries`);
  }

  #restart(node: SimNode): void {
    if (node.alive) return;
    this.#world.log(`restart ${node.id}`);
    node.start(TICK_MS);
  }

  #isolate(node: SimNode): void {
    this.#world.log(`isolate ${node.id}`);
    for (const other of this.#world.nodes) this.#cutBoth(node, other);
    if (!this.#world.breaksLinks) return;
    for (const other of this.#world.nodes) other.step({ type: 'peer-unreachable', peer: node.id });
  }

  #split(): void {
    const { random, nodes, log } = this.#world;
    const left = nodes.filter(() => random.chance(0.5));
    log(`split ${left.map(({ id }) => id).join(' ')} from the rest`);
    for (const node of left) {
      for (const other of nodes) if (!left.includes(other)) this.#cutBoth(node, other);
    }
  }

  #cutBoth(node: SimNode, other: SimNode): void {
    this.#world.network.cut(node.id, other.id);
    this.#world.network.cut(other.id, node.id);
  }

  #cutOneWay(): void {
    const { random, nodes, network, log } = this.#world;
    const from = random.pick(nodes);
    const to = random.pick(nodes);
    log(`cut ${from.id} to ${to.id}`);
    network.cut(from.id, to.id);
  }

  #falseHint(): void {
    const { random, nodes, log } = this.#world;
    const node = random.pick(nodes);
    const peer = random.pick(nodes);
    log(`${node.id} believes that it lost ${peer.id}`);
    node.step({ type: 'peer-unreachable', peer: peer.id });
  }

  #changeMembers(): void {
    const { random, nodes, log } = this.#world;
    const leaders = nodes.filter((node) => node.alive && node.head().role === 'leader');
    if (leaders.length === 0) return;
    const leader = random.pick(leaders);
    const change = random.chance(0.5) ? this.#world.plan(leader) : this.#randomChange(leader);
    if (change === null) return;
    const next = applyChange(leader.head().configuration, change);
    if (!next.ok || !this.#world.allowsConfiguration(next.value)) return;
    const proposed = leader.step({ type: 'propose-change', change });
    if (proposed?.accepted === 1) log(`${leader.id} ${change.type} ${change.node}`);
  }

  /** Returns a random valid change, whether or not it is sensible. */
  #randomChange(leader: SimNode): ConfigurationChange | null {
    const { random, scenario } = this.#world;
    const type = random.pick(['add-learner', 'promote', 'demote', 'remove'] as const);
    const node = random.chance(0.3) ? leader.id : random.pick(scenario.nodes);
    const change = { type, node };
    return applyChange(leader.head().configuration, change).ok ? change : null;
  }
}
