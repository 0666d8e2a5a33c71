/**
 * A hostile member. It sends frames of every type in every state, and inspects the other nodes to make them plausible.
 * It cannot forge the sender, because the mesh authenticates peers.
 *
 *     outsider         is not in the configuration
 *     learner          is a learner in the configuration
 *     removed          is a former voter. It attacks the nodes that know of its removal. The others still count its
 *                      vote, so it only sends them a far-future configuration in which it is a voter
 *     meddling voter   votes once per term and by the log, acknowledges only what it has, and leads only if elected,
 *                      but forges everything else
 *     lying voter      sends anything
 *     silent           receives everything and sends nothing, without malice
 *
 * docs/internals/consensus.md lists the guarantees against each kind, and `Simulation` checks them.
 */
import { quorum } from '../../../node/cluster/consensus/configuration.ts';
import type { Message, MessageBody } from '../../../node/cluster/consensus/messages.ts';
import type { Configuration, Entry, NodeId } from '../../../node/cluster/consensus/types.ts';
import type { VirtualClock } from '../../support/virtual-clock.ts';
import { sameEntry } from './checker.ts';
import type { Prng } from './prng.ts';
import { EPOCH_MS, type Scenario } from './scenario.ts';
import type { SimNode } from './sim-node.ts';

export const HOSTILITIES = [
  'outsider',
  'learner',
  'removed',
  'meddling voter',
  'lying voter',
  'silent',
] as const;
export type Hostility = (typeof HOSTILITIES)[number];

export const HOSTILE: NodeId = 'h';
/** There are four honest voters and one lying voter, so any three honest voters form a majority. */
const HONEST_VOTERS = 4;
/** The number of observed frames that are kept for replay. */
const REPLAY_BUFFER_SIZE = 200;

export const votes = (hostility: Hostility): boolean => hostility.endsWith('voter');

/** Adds the hostile member to the scenario, in the role that its kind needs. */
export function withHostile(scenario: Scenario, hostility: Hostility): Scenario {
  const { initial } = scenario;
  const count = Math.max(scenario.nodes.length, votes(hostility) ? HONEST_VOTERS : 0);
  const nodes = Array.from({ length: count }, (_, position) => `n${position + 1}`);
  if (votes(hostility)) {
    const voters = [HOSTILE, ...nodes.slice(0, HONEST_VOTERS)].sort();
    return { ...scenario, nodes, initial: { voters, learners: [] }, maxVoters: 5 };
  }
  if (hostility === 'removed') {
    return { ...scenario, initial: { ...initial, voters: [HOSTILE, ...initial.voters].sort() } };
  }
  // The cluster grows from one voter with a short log. Promoting a silent node to second voter would halt the cluster.
  if (hostility === 'silent') return { ...scenario, initial: { voters: nodes.slice(0, 1), learners: [] } };
  return hostility === 'learner' ? { ...scenario, initial: { ...initial, learners: [HOSTILE] } } : scenario;
}

/** Whether the honest voters still form a majority once the hostile member is stopped. */
export const survivesHostile = ({ voters, learners }: Configuration): boolean =>
  !voters.includes(HOSTILE) || voters.length - 1 >= quorum({ voters, learners });

export interface HostileWorld {
  readonly clock: VirtualClock;
  readonly random: Prng;
  readonly self: SimNode;
  readonly honest: readonly SimNode[];
  /** Sends through the simulated network and its faults. */
  send(to: NodeId, message: Message): void;
  /** Delivers immediately. */
  deliver(to: NodeId, message: Message): void;
}

export class Hostile {
  readonly #hostility: Hostility;
  readonly #world: HostileWorld;
  readonly #heard: Message[] = [];
  /** Mean time between two attacks. */
  readonly #everyMs: number;
  readonly #forges: boolean;
  readonly #forgesConfigurations: boolean;
  #over = false;

  constructor(hostility: Hostility, world: HostileWorld) {
    this.#hostility = hostility;
    this.#world = world;
    // Nodes believe a voter's lies, so frequent lies would corrupt so much state that nothing would be left to check.
    this.#everyMs = world.random.pick(hostility === 'lying voter' ? [50, 300, 1000] : [2, 5, 20]);
    this.#forges = world.random.chance(hostility === 'lying voter' ? 0.5 : 1);
    this.#forgesConfigurations = world.random.chance(0.3);
  }

  begin(): void {
    if (this.#hostility === 'silent') return;
    const { random, clock } = this.#world;
    const strike = (): void => {
      if (this.#over) return;
      this.#strike();
      clock.after(random.next() * 2 * this.#everyMs, strike);
    };
    clock.after(random.next() * 300, strike);
  }

  end(): void {
    this.#over = true;
  }

  /** Records a message between any two nodes for later replay. */
  overhear(message: Message): void {
    this.#heard[Math.floor(this.#world.random.next() * REPLAY_BUFFER_SIZE)] = message;
  }

  #strike(): void {
    const { random, honest, send, deliver } = this.#world;
    const target = random.pick(honest);
    if (!target.alive) return;
    if (!this.#mayAttack(target)) {
      deliver(target.id, this.#provision());
      return;
    }
    for (let left = random.pick([1, 1, 3]); left > 0; left--) {
      const message = this.#draw(target);
      if (message === null) continue;
      if (random.chance(0.5)) send(target.id, message);
      else deliver(target.id, message);
    }
  }

  #mayAttack(target: SimNode): boolean {
    if (this.#hostility !== 'removed') return true;
    const { voters } = target.head().configuration;
    return voters.length > 0 && !voters.includes(HOSTILE) && isSettled(target);
  }

  /**
   * Builds a message that the hostile member sends while it is still a voter. The message claims that the member is a
   * voter in a configuration whose index no log will ever reach.
   */
  #provision(): Message {
    const term = EPOCH_MS;
    const voters = this.#world.random.pick([
      [HOSTILE],
      [HOSTILE, this.#world.random.pick(this.#world.honest).id],
    ]);
    const configurationIndex = Number.MAX_SAFE_INTEGER;
    return { type: 'voters-response', term, configurationIndex, configurationTerm: term, voters };
  }

  #draw(target: SimNode): Message | null {
    const { random } = this.#world;
    if (this.#hostility === 'meddling voter') return this.#meddle(target);
    const again = this.#heard[Math.floor(random.next() * REPLAY_BUFFER_SIZE)];
    if (again !== undefined && random.chance(0.25)) return { ...again, term: this.#pickTerm(target) };
    return { ...this.#anyBody(target), term: this.#pickTerm(target) };
  }

  /** Picks the term for a forged message, usually close to the target's term. */
  #pickTerm(target: SimNode): number {
    const { random } = this.#world;
    const near = target.head().term + random.pick([-1, 0, 0, 0, 1, 1, 2]);
    return random.chance(0.95) ? Math.max(0, near) : random.pick(FAR);
  }

  #meddle(target: SimNode): Message | null {
    const { self, random } = this.#world;
    if (!self.alive) return null;
    const { log } = self.core;
    const term = this.#pickTerm(target);
    const body = this.#anyBody(target);
    switch (body.type) {
      case 'append':
      case 'heartbeat':
      case 'install':
      case 'timeout-now':
        return null;
      case 'append-accepted':
        return { ...body, term, matchIndex: random.between(0, self.core.status().commitIndex) };
      case 'vote-response':
        return { ...body, term, granted: body.granted && body.pre };
      case 'vote-request':
        return body.pre
          ? { ...body, term }
          : { ...body, term, lastIndex: log.lastIndex, lastTerm: log.lastTerm };
      case 'transfer-vote-request':
        return { ...body, term, lastIndex: log.lastIndex, lastTerm: log.lastTerm };
      case 'voters-response':
        return { ...body, term, voters: body.voters };
      default:
        return { ...body, term };
    }
  }

  #anyBody(target: SimNode): MessageBody {
    const { random } = this.#world;
    const { lastIndex, commitIndex } = target.core.status();
    const index = (): number =>
      random.chance(0.9)
        ? Math.max(
            0,
            random.pick([lastIndex, commitIndex, random.between(0, lastIndex)]) + random.pick([-1, 0, 0, 1]),
          )
        : random.pick(FAR);
    const termAt = (at: number): number =>
      random.chance(0.8) ? (target.core.log.termAt(at) ?? target.head().term) : this.#pickTerm(target);
    const last = index();
    switch (random.pick(KINDS)) {
      case 'append':
        return this.#append(target, index());
      case 'heartbeat':
        return { type: 'heartbeat', commitIndex: index() };
      case 'install':
        return { type: 'install', index: index() };
      case 'append-accepted':
        return { type: 'append-accepted', matchIndex: index() };
      case 'append-rejected':
        return { type: 'append-rejected', previousIndex: index(), hintIndex: last, hintTerm: termAt(last) };
      case 'heartbeat-response':
        return { type: 'heartbeat-response' };
      case 'vote-request':
        return { type: 'vote-request', pre: random.chance(0.5), lastIndex: last, lastTerm: termAt(last) };
      case 'vote-response':
        return { type: 'vote-response', pre: random.chance(0.5), granted: random.chance(0.5) };
      case 'timeout-now':
        return { type: 'timeout-now' };
      case 'transfer-vote-request':
        return { type: 'transfer-vote-request', lastIndex: last, lastTerm: termAt(last) };
      case 'voters-request':
        return { type: 'voters-request', configurationIndex: last, configurationTerm: termAt(last) };
      case 'voters-response':
        return {
          type: 'voters-response',
          configurationIndex: index(),
          configurationTerm: this.#pickTerm(target),
          voters: [HOSTILE, random.pick(this.#world.honest).id],
        };
    }
  }

  /** Builds an append that fits the target's log, from other nodes' real entries or from plausible forged ones. */
  #append(target: SimNode, previousIndex: number): MessageBody {
    const { random, honest } = this.#world;
    const previousTerm = target.core.log.termAt(previousIndex) ?? target.head().term;
    const entries: Entry[] = [];
    const source = random.pick(honest);
    for (let at = previousIndex + 1; entries.length < random.between(0, 3); at++) {
      const true_ = source.alive ? source.core.log.entryAt(at) : null;
      if (true_ === null && !this.#forges) break;
      entries.push(true_ !== null && (!this.#forges || random.chance(0.5)) ? true_ : this.#forge(target, at));
    }
    const end = previousIndex + entries.length;
    const commitIndex = random.pick([0, end, end, target.core.status().commitIndex, Number.MAX_SAFE_INTEGER]);
    return { type: 'append', previousIndex, previousTerm, commitIndex, entries };
  }

  #forge(target: SimNode, index: number): Entry {
    const { random } = this.#world;
    const head = { term: target.head().term + random.pick([-1, 0, 0, 1]), index };
    const kind = random.pick(['noop', 'command', 'command', 'configuration'] as const);
    if (kind === 'configuration' && this.#forgesConfigurations) {
      const { voters, learners } = target.head().configuration;
      const fewer = voters.filter(() => random.chance(0.7));
      return { ...head, kind, configuration: { voters: random.pick([[], [HOSTILE], fewer]), learners } };
    }
    return { ...head, kind: 'command', data: new TextEncoder().encode(`forged ${random.between(0, 1e6)}`) };
  }
}

const FAR = [1000, 2 ** 20, 2 ** 30, 2 ** 40, EPOCH_MS, 2 ** 45, Number.MAX_SAFE_INTEGER];
const KINDS = [
  'append',
  'append',
  'append',
  'heartbeat',
  'append-accepted',
  'append-rejected',
  'heartbeat-response',
  'vote-request',
  'vote-response',
  'timeout-now',
  'transfer-vote-request',
  'voters-request',
  'voters-response',
  'install',
] as const;

/** Whether the node knows that its newest configuration is committed. */
function isSettled({ core }: SimNode): boolean {
  const { commitIndex, lastIndex } = core.status();
  for (let index = lastIndex; index > commitIndex; index--) {
    if (core.log.entryAt(index)?.kind === 'configuration') return false;
  }
  return true;
}

/**
 * Whether the cluster can recover from a lying voter without an operator. It cannot if nodes have committed
 * conflicting entries or hold forged configurations. Recovery needs one history that contains everything that any node
 * has committed: a majority of the newest configuration must hold all of it, and no node may contradict it.
 */
export function canHeal(honest: readonly SimNode[]): boolean {
  const committed = honest.reduce((most, node) => (commitOf(node) > commitOf(most) ? node : most));
  const end = commitOf(committed);
  const agrees = (node: SimNode): boolean => {
    for (let index = Math.min(end, node.core.log.lastIndex); index > 0; index--) {
      const a = node.core.log.entryAt(index);
      const b = committed.core.log.entryAt(index);
      if (a === null || b === null || !sameEntry(a, b)) return false;
    }
    return true;
  };
  if (!honest.every(agrees)) return false;
  const holders = honest.filter(({ core }) => core.log.lastIndex >= end);
  const { configuration } = committed.head();
  const isSame = holders.every(
    (node) => JSON.stringify(node.head().configuration) === JSON.stringify(configuration),
  );
  const majority =
    holders.filter(({ id }) => configuration.voters.includes(id)).length >= quorum(configuration);
  return isSame && majority && configuration.voters.length > 0;
}

const commitOf = (node: SimNode): number => node.core.status().commitIndex;
