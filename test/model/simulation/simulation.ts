/**
 * Simulates a Raft cluster from one seed: first a fault phase, then a recovery phase without faults. The seed
 * determines every event, so running it again reproduces a failure.
 *
 * The file is long because it holds the state that both phases share. Fault injection, proposals and checks have their
 * own files.
 */

import { RaftCore } from '../../../node/cluster/consensus/core.ts';
import type { CoreOptions } from '../../../node/cluster/consensus/core-state.ts';
import {
  memberToPlan,
  type PlannedMember,
  planMembership,
} from '../../../node/cluster/consensus/membership.ts';
import type { Message, Persist } from '../../../node/cluster/consensus/messages.ts';
import { VIOLATIONS, type ViolationKind } from '../../../node/cluster/consensus/protocol-violations.ts';
import { isPlausibleTerm } from '../../../node/cluster/consensus/terms.ts';
import { chooseSuccessor } from '../../../node/cluster/consensus/transfer.ts';
import type { ConsensusStatus, Entry } from '../../../node/cluster/consensus/types.ts';
import type { MemoryDisk } from '../../support/memory-log-store.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { AppliedPrefixChecker, Checker, type Checks, Violation } from './checker.ts';
import { Client } from './client.ts';
import { canHeal, HOSTILE, Hostile, type Hostility, survivesHostile, votes, withHostile } from './hostile.ts';
import { Nemesis } from './nemesis.ts';
import { Network, RELIABLE_NETWORK } from './network.ts';
import { type Prng, prng } from './prng.ts';
import { Readers } from './readers.ts';
import {
  drawScenario,
  ELECTION_TICKS,
  EPOCH_MS,
  focused,
  isDamaged,
  isRead,
  type Scenario,
  TICK_MS,
} from './scenario.ts';
import { type DiskBug, type NewCore, SimNode, type SnapshotPolicy } from './sim-node.ts';
import { allocationWorkload, chainWorkload, stateWorkload, type Workload } from './workload.ts';

export interface SimulationOptions {
  readonly seed: number;
  readonly diskBug?: DiskBug;
  /**
   * Adds a hostile member of this kind.
   * @default none
   */
  readonly hostility?: Hostility | null;
  /** Receives each line of the trace. Tracing slows the simulation. */
  readonly trace?: (line: string) => void;
  /**
   * Creates a node's core at each start.
   * @default the production core
   */
  readonly newCore?: NewCore;
}

export interface SimulationResult {
  readonly seed: number;
  /** The first failure, or null if all checks passed. */
  readonly failure: Error | null;
  readonly events: number;
  readonly virtualMs: number;
  readonly committed: number;
  readonly acknowledged: number;
  readonly terms: number;
  /** Whether a lying voter caused damage that only an operator can repair. */
  readonly broken: boolean;
}

/** A leader must exist, and all members must agree, within this time after the last fault. */
const RECOVERY_MS = 12_000;
/** 40 election timeouts leave time for a few failed elections and for fetching missing configurations. */
const WRITES_WITHIN_MS = 40 * ELECTION_TICKS * TICK_MS;
/**
 * The recovery deadline grows by this much per log entry, because a new member catches up slowly with one-entry
 * appends and a small window.
 */
const CATCH_UP_MS_PER_ENTRY = 20;
/**
 * Finishing the workload may take several rounds of proposals, because a leader accepts only as much of a batch as its
 * log has space for.
 */
const DRAIN_ROUNDS = 10;
const DRAIN_MS = 300;
/** After recovery, the leader must stay in place for this long. */
const CALM_MS = 1000;
/** One seed in this many adds leadership transfers to the faults. */
const TRANSFER_SEEDS = 5;
/** Delays the first proposal in scenarios that need a short log. */
const FIRST_PROPOSAL_MS = 500;
/** The mean time between two attempts to join. */
const JOIN_MS = 250;

export function simulate(options: SimulationOptions): SimulationResult {
  return new Simulation(options).run();
}

class Simulation {
  readonly #seed: number;
  readonly #trace: ((line: string) => void) | null;
  readonly #random;
  readonly #scenario: Scenario;
  readonly #clock = new VirtualClock();
  readonly #workload: Workload;
  readonly #client: Client;
  readonly #network: Network<Message>;
  readonly #nodes: readonly SimNode[];
  readonly #checker: Checks;
  readonly #hostility: Hostility | null;
  readonly #hostile: Hostile | null;
  readonly #honest: readonly SimNode[];
  readonly #byId: ReadonlyMap<string, SimNode>;
  readonly #heads = new Map<SimNode, string>();
  readonly #readers = new Readers();
  #nemesis: Nemesis | null = null;
  #isRecovering = false;
  #broken = false;
  #highestTerm = 0;
  #steps = 0;

  constructor({ seed, diskBug = 'none', hostility = null, trace, newCore = realCore }: SimulationOptions) {
    this.#seed = seed;
    this.#trace = trace ?? null;
    this.#random = prng(seed);
    const drawn = drawScenario(this.#random);
    const scenario = focused(drawn, seed);
    this.#hostility = hostility;
    this.#scenario = hostility === null ? scenario : withHostile(scenario, hostility);
    this.#network = new Network(this.#clock, this.#random.fork(), (from, to, message) => {
      this.#deliver(from, to, message);
    });
    const useCodec = seed % 8 === 0;
    const workload = drawWorkload(seed, this.#scenario, this.#random);
    this.#workload = workload;
    this.#client = new Client(workload);
    const ids = hostility === null ? this.#scenario.nodes : [...this.#scenario.nodes, HOSTILE];
    this.#nodes = ids.map((id) => {
      return new SimNode(coreOptions(id, this.#scenario), {
        clock: this.#clock,
        random: this.#random.fork(),
        diskBug,
        useCodec,
        machine: workload.newMachine(),
        snapshots: drawSnapshotPolicy(seed, hostility),
        newCore,
        diskOf: (id) => this.#reach(id),
        installed: (node) => this.#client.crashed(node),
        checker: () => this.#checker,
        diskFaults: () =>
          this.#isRecovering ? { ...this.#scenario.disk, stallChance: 0 } : this.#scenario.disk,
        send: (from, to, message) => this.#send(from, to, message),
        applied: (node, entry) => this.#applied(node, entry),
        refused: (node, { peer, violation }) => this.#refused(node, peer, violation),
        stepped: (node) => this.#stepped(node),
        writing: (node, persist, ms) => this.#writing(node, persist, ms),
      });
    });
    this.#byId = new Map(this.#nodes.map((node) => [node.id, node]));
    this.#honest = this.#nodes.filter(({ id }) => id !== HOSTILE);
    this.#checker = hostility === 'lying voter' ? new AppliedPrefixChecker() : new Checker(this.#nodes);
    this.#hostile = hostility === null ? null : this.#makeHostile(hostility);
  }

  #makeHostile(hostility: Hostility): Hostile {
    return new Hostile(hostility, {
      clock: this.#clock,
      random: this.#random.fork(),
      self: this.#byId.get(HOSTILE) as SimNode,
      honest: this.#honest,
      send: (to, message) => this.#network.send(HOSTILE, to, message),
      deliver: (to, message) => this.#deliver(HOSTILE, to, message),
    });
  }

  #reach(id: string): MemoryDisk | null {
    const node = this.#byId.get(id);
    return node?.alive === true ? node.disk : null;
  }

  /** Applies the driver's check for implausible terms before it delivers the message. */
  #deliver(from: string, to: string, message: Message): void {
    if (isPlausibleTerm(message.term, EPOCH_MS + this.#clock.monotonicMs()))
      this.#byId.get(to)?.step({ type: 'message', from, message });
  }

  #send(from: string, to: string, message: Message): void {
    this.#hostile?.overhear(message);
    if (this.#hostility !== 'silent' || from !== HOSTILE) this.#network.send(from, to, message);
  }

  run(): SimulationResult {
    let failure: Error | null = null;
    try {
      this.#faults();
      this.#recovery();
    } catch (error) {
      failure = error instanceof Error ? error : new Error(String(error));
      this.#trace?.(`${this.#stamp()} ${failure.message}`);
    }
    return {
      seed: this.#seed,
      failure,
      events: this.#clock.fired,
      virtualMs: this.#clock.monotonicMs(),
      committed: this.#checker.committedCount,
      acknowledged: this.#client.acknowledged,
      terms: this.#highestTerm,
      broken: this.#broken,
    };
  }

  #faults(): void {
    const scenario = this.#scenario;
    const nemesis = this.#makeNemesis();
    this.#nemesis = nemesis;
    this.#trace?.(`seed ${this.#seed} ${JSON.stringify(scenario)}`);
    this.#network.faults = scenario.network;
    for (const node of this.#nodes) {
      if (scenario.initial.voters.includes(node.id)) {
        const configuration = scenario.initial;
        node.disk.write({
          hardState: { term: 1, votedFor: null, commitIndex: 1 },
          entries: [{ kind: 'configuration', term: 1, index: 1, configuration }],
        });
      }
      node.start(TICK_MS);
    }
    this.#proposeForEver();
    this.#joinEmptyNodes();
    if (this.#hostility === 'silent') this.#superviseMembers(this.#scenario.nodes);
    this.#hostile?.begin();
    nemesis.begin();
    this.#clock.advanceTo(scenario.faultsForMs);
    nemesis.end();
  }

  #makeNemesis(): Nemesis {
    return new Nemesis({
      clock: this.#clock,
      random: this.#random.fork(),
      scenario: this.#scenario,
      network: this.#network,
      nodes: this.#nodes,
      client: this.#client,
      transfers: this.#seed % TRANSFER_SEEDS === 0 ? prng(this.#seed) : null,
      breaksLinks: this.#hostility === null && isRead(this.#seed),
      damages: isDamaged(this.#seed) && this.#scenario.initial.voters.length > 2 ? prng(this.#seed) : null,
      plan: (leader) => this.#plan(leader, this.#scenario.nodes),
      allowsConfiguration: (configuration) => this.#hostility === null || survivesHostile(configuration),
      log: (line) => this.#trace?.(`${this.#stamp()} ${line}`),
    });
  }

  /** As in `JoinLoop`, a node without a log keeps contacting members until it has received a log. */
  #joinEmptyNodes(): void {
    const random = prng(this.#seed);
    const join = (): void => {
      const members = this.#honest.filter(
        (node) => node.alive && node.head().configuration.voters.length > 0,
      );
      for (const node of this.#hostility === 'silent' ? this.#nodes : this.#honest) {
        if (!node.alive || node.head().configuration.voters.length > 0 || members.length === 0) continue;
        node.step({ type: 'introduce', by: [random.pick(members).id] });
      }
      this.#clock.after(random.next() * 2 * JOIN_MS, join);
    };
    join();
  }

  #proposeForEver(): void {
    const random = this.#random.fork();
    const { proposalMs } = this.#scenario;
    const propose = (): void => {
      if (this.#isRecovering) return;
      // Proposals go to stale leaders as well as the current one, and occasionally to a node that is not a leader.
      for (const node of this.#nodes) {
        const leads = node.alive && node.head().role === 'leader';
        if (leads || random.chance(0.01)) this.#client.propose(node, random.pick([1, 1, 5]));
        if (this.#hostility === null && isRead(this.#seed))
          this.#readers.ask(node, this.#checker.committedCount);
      }
      this.#clock.after(random.next() * 2 * proposalMs, propose);
    };
    this.#clock.after(this.#hostility === 'silent' ? FIRST_PROPOSAL_MS : 0, propose);
  }

  /** The recovery phase must reach one stable leader, an odd number of voters and the same log on every member. */
  #recovery(): void {
    this.#isRecovering = true;
    this.#network.faults = RELIABLE_NETWORK;
    if (this.#hostility !== null && votes(this.#hostility) && !this.#stopHostile()) return;
    const members = this.#scenario.nodes.filter(
      () => this.#hostility === 'silent' || this.#random.chance(0.8),
    );
    if (members.length === 0) members.push(this.#scenario.nodes[0] as string);
    this.#trace?.(`${this.#stamp()} peace; members shall be ${members.join(' ')}`);
    if (this.#hostility !== 'silent') this.#superviseMembers(members);
    // Let the stalled writes and delayed messages of the fault phase complete.
    this.#clock.advanceTo(this.#clock.monotonicMs() + Math.max(this.#scenario.disk.stallMs, 400));
    if (this.#hostility !== null) this.#acceptWrites();
    const recoveryMs = RECOVERY_MS + CATCH_UP_MS_PER_ENTRY * this.#checker.committedCount;
    const deadline = this.#clock.monotonicMs() + recoveryMs;
    let leader: SimNode | null = null;
    this.#clock.advanceTo(deadline, () => {
      leader = this.#settledLeader(members);
      return leader !== null;
    });
    if (leader === null)
      throw new Violation('liveness', `no settled leader ${recoveryMs} ms after the last fault`);
    const marker = this.#drained(leader);
    if (marker === null) throw new Violation('liveness', 'the settled leader refuses a proposal');
    this.#clock.advanceTo(this.#clock.monotonicMs() + CALM_MS / 2);
    // One follower wrongly believes that it lost the leader. The others still get heartbeats, and must refuse to vote.
    const deceived = this.#random.pick(this.#honest);
    deceived.step({ type: 'peer-unreachable', peer: (leader as SimNode).id });
    this.#clock.advanceTo(this.#clock.monotonicMs() + CALM_MS / 2);
    this.#checkCalm(leader, marker);
    this.#workload.checkDrained(leader);
    if (this.#hostility === null) this.#checkTransfer(leader);
    this.#checker.logsMatch();
    this.#client.check(this.#checker);
  }

  /** Waits for a ready leader. It has committed an entry of its own term, so it can commit any proposal. */
  #acceptWrites(): void {
    const accepts = (): boolean => this.#honest.some((node) => node.alive && node.head().ready);
    this.#clock.advanceTo(this.#clock.monotonicMs() + WRITES_WITHIN_MS, accepts);
    if (!accepts()) throw new Violation('liveness', `no writes ${WRITES_WITHIN_MS} ms after the last fault`);
  }

  /** Stops the hostile member, as an operator would. Returns false if the cluster cannot recover by itself. */
  #stopHostile(): boolean {
    this.#hostile?.end();
    const node = this.#byId.get(HOSTILE) as SimNode;
    node.crash();
    node.retired = true;
    this.#broken = this.#hostility === 'lying voter' && !canHeal(this.#honest);
    // Even a corrupted cluster must keep running without a node crashing.
    if (this.#broken) this.#clock.advanceTo(this.#clock.monotonicMs() + CALM_MS);
    this.#checker.logsMatch();
    return !this.#broken;
  }

  /**
   * Proposes commands until the workload has drained. Returns an index that every member must apply, or null if the
   * leader refuses.
   */
  #drained(leader: SimNode): number | null {
    let marker = this.#client.propose(leader);
    for (let round = 0; round < DRAIN_ROUNDS && marker !== null; round++) {
      this.#clock.advanceTo(this.#clock.monotonicMs() + DRAIN_MS);
      const commands = this.#workload.drain(leader);
      if (commands.length === 0) return marker;
      marker = this.#client.proposeThese(leader, commands);
    }
    return marker;
  }

  #superviseMembers(members: readonly string[]): void {
    const supervise = (): void => {
      for (const node of this.#nodes) {
        if (!node.alive || node.head().role !== 'leader') continue;
        const change = this.#plan(node, members);
        if (change !== null) node.step({ type: 'propose-change', change });
      }
      this.#clock.after(2 * TICK_MS, supervise);
    };
    supervise();
  }

  #plan(node: SimNode, members: readonly string[]) {
    const status = node.core.status();
    return planMembership({
      self: node.id,
      configuration: status.configuration,
      maxVoters: this.#scenario.maxVoters,
      responsive: [...status.progress].filter(([, { active }]) => active).map(([id]) => id),
      members: [...this.#hostileMember(status), ...members.map((id) => memberToPlan(status, id))],
    });
  }

  /** Returns the hostile member if it should be in the configuration. A hostile learner is never promoted. */
  #hostileMember(status: ConsensusStatus): PlannedMember[] {
    const hostility = this.#hostility;
    if (hostility === 'learner') return [{ id: HOSTILE, mayVote: false, alive: true, caughtUp: true }];
    const isMember =
      hostility === 'silent' || (hostility !== null && votes(hostility) && !this.#isRecovering);
    return isMember ? [memberToPlan(status, HOSTILE)] : [];
  }

  /** Returns a ready leader whose configuration is final and committed and whose followers have caught up, or null. */
  #settledLeader(members: readonly string[]): SimNode | null {
    for (const node of this.#nodes) {
      if (!node.alive || !node.head().ready || !members.includes(node.id)) continue;
      const { configuration, commitIndex, lastIndex, progress } = node.core.status();
      const ids = [...configuration.voters, ...configuration.learners].filter((id) => id !== HOSTILE);
      if (ids.length !== members.length || commitIndex !== lastIndex) continue;
      const isBehind = (id: string): boolean => (progress.get(id)?.matchIndex ?? lastIndex) < lastIndex;
      if (ids.some((id) => isBehind(id) && !this.#isStranded(node, id))) continue;
      if (this.#plan(node, members) === null) return node;
    }
    return null;
  }

  /** Whether a hostile voter has pushed this learner into a later term. Such a learner must be removed and rejoin. */
  #isStranded(leader: SimNode, id: string): boolean {
    const { configuration, term } = leader.head();
    if (this.#hostility === null || !votes(this.#hostility) || configuration.voters.includes(id))
      return false;
    return (this.#byId.get(id)?.head().term ?? 0) > term;
  }

  #checkCalm(leader: SimNode, marker: number): void {
    const { role, term, configuration } = leader.head();
    if (role !== 'leader')
      throw new Violation('calm', `${leader.id} was unseated in peace, now in term ${term}`);
    if (configuration.voters.length % 2 === 0)
      throw new Violation('calm', 'an even number of voters at rest');
    for (const id of [...configuration.voters, ...configuration.learners]) {
      if (id === HOSTILE || this.#isStranded(leader, id)) continue;
      const node = this.#byId.get(id);
      if (node === undefined || node.applied < marker) {
        throw new Violation(
          'liveness',
          `${id} applied ${node?.applied} of ${marker} after ${CALM_MS} ms of peace`,
        );
      }
      if (node.machine.digest() !== leader.machine.digest()) {
        throw new Violation('state machine safety', `${id} and ${leader.id} hold different tables`);
      }
    }
  }

  /**
   * Checks leadership transfer. If the successor is unreachable, the leader stays. Otherwise the successor leads in
   * the next term, before any election timeout.
   */
  #checkTransfer(leader: SimNode): void {
    const to = chooseSuccessor(leader.core.status());
    if (to === null) return;
    const { term } = leader.head();
    this.#network.cut(leader.id, to);
    leader.step({ type: 'transfer', to });
    this.#clock.advanceTo(this.#clock.monotonicMs() + (ELECTION_TICKS + 2) * TICK_MS);
    if (leader.head().term !== term || leader.core.successor !== null)
      throw new Violation('handover', `${leader.id} doesn't go on after ${to} never heard of it`);
    this.#network.heal();
    leader.step({ type: 'transfer', to });
    const successor = this.#byId.get(to) as SimNode;
    this.#clock.advanceTo(this.#clock.monotonicMs() + ELECTION_TICKS * TICK_MS, () => successor.head().ready);
    const now = successor.head();
    if (!now.ready || now.term !== term + 1)
      throw new Violation('handover', `${to} is ${now.role} in ${now.term} after ${leader.id} handed over`);
  }

  #writing(node: SimNode, { hardState }: Persist, ms: number): void {
    const { term, votedFor } = node.disk.hardState;
    const votes = hardState.votedFor !== null && (hardState.term !== term || hardState.votedFor !== votedFor);
    this.#nemesis?.writing(node, votes, ms);
  }

  #applied(node: SimNode, entry: Entry): void {
    this.#client.applied(node, entry);
  }

  /** Checks that honest members never commit a protocol violation that a peer can detect. */
  #refused(node: SimNode, peer: string, violation: ViolationKind): void {
    const isExpected = peer === HOSTILE || this.#hostility === 'lying voter';
    if (isExpected || VIOLATIONS[violation].severity === 'warn') return;
    throw new Violation('honesty', `${node.id} refuses a frame of ${peer}: ${violation}`);
  }

  #stepped(node: SimNode): void {
    const { role, term, leader } = node.head();
    if (role === 'leader') this.#checker.leads(node, term);
    this.#checker.stepped(node);
    this.#readers.stepped(node);
    this.#highestTerm = Math.max(this.#highestTerm, term);
    if (++this.#steps % 4000 === 0) this.#checker.logsMatch();
    if (this.#trace === null) return;
    const head = `${role} in ${term}${leader === null ? '' : `, leader ${leader}`}`;
    if (this.#heads.get(node) === head) return;
    this.#heads.set(node, head);
    this.#trace(`${this.#stamp()} ${node.id} is ${head}`);
  }

  #stamp(): string {
    return this.#clock.monotonicMs().toFixed(1).padStart(8);
  }
}

/**
 * Chooses the snapshot policy. Two seeds in five take snapshots. With a lying voter no seed does, because
 * `AppliedPrefixChecker` needs entries that a snapshot would hide.
 */
function drawSnapshotPolicy(seed: number, hostility: Hostility | null): SnapshotPolicy {
  const every = hostility === 'lying voter' ? 0 : ([10, 0, 0, 0, 60][seed % 5] ?? 0);
  return { every, trailingEntries: seed % 7 };
}

/**
 * Chooses the workload. Half of the seeds use the cheap hash chain, a quarter send every kind of command to the
 * cluster state, and a quarter allocate cache ways.
 */
function drawWorkload(seed: number, scenario: Scenario, random: Prng): Workload {
  if (seed % 4 === 1) return stateWorkload(random.fork());
  return seed % 4 === 3 ? allocationWorkload(random.fork()) : chainWorkload(scenario.commandBytes);
}

const realCore: NewCore = (...given) => new RaftCore(...given);

const coreOptions = (id: string, { maxAppendBytes, windowAppends }: Scenario): CoreOptions => ({
  id,
  heartbeatTicks: 2,
  electionTicks: ELECTION_TICKS,
  fastElectionTicks: 3,
  maxAppendBytes,
  windowAppends,
  maxUncommittedBytes: 20_000,
});
