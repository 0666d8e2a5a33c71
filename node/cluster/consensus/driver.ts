/**
 * Runs one node's consensus by connecting the core to the disk, the network and a ticker.
 *
 * Lifecycle: idle -> running -> stopped, or running -> failed. Every input reaches the core synchronously through
 * `#step`; only the disk is awaited. The parts share one state, so they are in one file.
 */

import type { LogProgress } from '../../../protocols/schema/capacity.ts';
import { fail, type Outcome } from '../../../protocols/schema/outcome.ts';
import type { Cancel, Clock, Logger, Random } from '../../base/lib/ports.ts';
import { decodeMessage, encodeMessage } from './codec.ts';
import { RaftCore } from './core.ts';
import { ConsensusError } from './errors.ts';
import type { LogStore } from './log-store.ts';
import { loadLost, saveLost } from './lost-record.ts';
import type { Behind, Input, Persist, Proposed } from './messages.ts';
import { type ConsensusOptions, planTicks, type TickPlan } from './options.ts';
import { PendingTransfers } from './pending-transfers.ts';
import { PendingCommands, ProposalLedger, type ProposalOutcome } from './proposal-ledger.ts';
import {
  type PeerViolation,
  ProtocolViolations,
  VIOLATIONS,
  type ViolationKind,
} from './protocol-violations.ts';
import { ReadIndexQueue } from './read-index-queue.ts';
import { Replica } from './replica.ts';
import { type FetchChunk, Snapshotter } from './snapshotter.ts';
import { emptyStatus, inactiveStatus, type StatusHead, sameHead } from './status-view.ts';
import { isPlausibleTerm, withPlausibleTerm } from './terms.ts';
import { Ticker } from './ticker.ts';
import { chooseSuccessor } from './transfer.ts';
import type {
  Committed,
  ConfigurationChange,
  Consensus,
  ConsensusStatus,
  Entry,
  Handover,
  NodeId,
  ProposalFailure,
  SnapshotChunk,
  StateMachine,
  TransferFailure,
} from './types.ts';

/** Sends frames to other members. It may drop them, and never throws. */
export interface ConsensusLink {
  send(to: NodeId, frame: Uint8Array): void;
}

export interface ConsensusDependencies<Result> {
  /** The log store, which must already be open. The caller closes it after `stop`. */
  readonly store: LogStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly link: ConsensusLink;
  /**
   * The state machine, which must be empty at `start`. It receives the snapshot, if any, and then the committed
   * entries.
   */
  readonly machine: StateMachine<Result>;
  /** Fetches one chunk of another member's snapshot. */
  readonly fetchChunk: FetchChunk;
  readonly logger: Logger;
}

/** How many election timeouts a leadership transfer waits for a new leader before the transfer fails as UNKNOWN. */
const TRANSFER_TIMEOUTS = 2;

const ABSTENTION_WARNING =
  'its log was damaged: it does not vote until the other members have restored its acknowledged entries, at the latest after the next election';
const DISK_WARNING = 'it cannot become master, because a log write has not finished: check its disk';

interface Running {
  readonly core: RaftCore;
  readonly replica: Replica;
}

function tick(replica: Replica, count: number): void {
  for (let left = count; left > 0; left--) replica.step({ type: 'tick' });
}

export class ConsensusDriver<Result> implements Consensus<Result> {
  readonly #options: ConsensusOptions;
  readonly #deps: ConsensusDependencies<Result>;
  readonly #plan: TickPlan;
  readonly #commands = new PendingCommands<Result>();
  readonly #changes = new ProposalLedger<undefined>();
  readonly #reads = new ReadIndexQueue();
  readonly #transfers = new PendingTransfers();
  readonly #listeners = new Set<(status: ConsensusStatus) => void>();
  #phase: 'idle' | 'running' | 'stopped' | 'failed' = 'idle';
  #running: Running | null = null;
  #write: Promise<void> = Promise.resolve();
  #ticker: Ticker | null = null;
  #lastNotified: StatusHead | null = null;
  readonly #violations = new ProtocolViolations();
  #introducers: readonly NodeId[] = [];
  readonly #snapshotter: Snapshotter;

  constructor(options: ConsensusOptions, dependencies: ConsensusDependencies<Result>) {
    this.#options = options;
    this.#deps = dependencies;
    this.#plan = planTicks(options);
    this.#snapshotter = new Snapshotter(this.#plan.snapshots, dependencies);
  }

  /** Loads the log and replays what is known to be committed. @throws LogStoreError, ConsensusError CORRUPT */
  async start(): Promise<void> {
    if (this.#phase !== 'idle') throw new ConsensusError('MISUSE', 'consensus was started before');
    const running = await this.#load();
    this.#phase = 'running';
    this.#run(running);
  }

  async stop(): Promise<void> {
    if (this.#phase === 'failed' || this.#phase === 'stopped') {
      await this.#write;
      return;
    }
    this.#phase = 'stopped';
    await this.#halt({ code: 'STOPPED' });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /**
   * Resolves when `data` is committed and applied. Throws `ConsensusError` TOO_LARGE if it exceeds `maxEntryBytes`.
   */
  async propose(data: Uint8Array): Promise<ProposalOutcome<Result>> {
    if (data.length > this.#plan.maxEntryBytes) {
      throw new ConsensusError(
        'TOO_LARGE',
        `a command has ${data.length} bytes; the limit is ${this.#plan.maxEntryBytes}`,
      );
    }
    const refusal = this.#refusal();
    if (refusal !== null) return fail(refusal);
    return new Promise((settle) => {
      // Proposals from one event loop turn share an append, a write and a round trip.
      if (this.#commands.enqueue(data, settle)) this.#deps.clock.soon(() => this.#flush());
    });
  }

  async confirmLeadership(): Promise<Outcome<void, ProposalFailure>> {
    const refusal = this.#refusal();
    if (refusal !== null) return fail(refusal);
    return new Promise((settle) => {
      if (this.#reads.enqueue(settle)) this.#deps.clock.soon(() => this.#beginRound());
    });
  }

  #beginRound(): void {
    if (this.#reads.begin()) this.#step({ type: 'confirm' });
  }

  async changeConfiguration(
    change: ConfigurationChange,
  ): Promise<Outcome<Committed<undefined>, ProposalFailure>> {
    const refusal = this.#refusal();
    if (refusal !== null) return fail(refusal);
    return new Promise((settle) => {
      this.#step({ type: 'propose-change', change }, (proposed) => {
        if (proposed.refusal !== null) settle(fail(proposed.refusal));
        else this.#changes.expect(proposed.firstIndex, proposed.term, settle);
      });
    });
  }

  async transfer(to?: NodeId): Promise<Outcome<Handover, TransferFailure>> {
    const refusal = this.#refusal();
    if (refusal !== null) return fail(refusal);
    // Append the queued proposals first, because new proposals are refused during a leadership transfer.
    this.#flush();
    const successor = to ?? chooseSuccessor(this.status());
    if (successor === null) return fail({ code: 'INVALID_CHANGE', reason: 'no other voter is responding' });
    const { promise, resolve } = Promise.withResolvers<Outcome<Handover, TransferFailure>>();
    this.#step({ type: 'transfer', to: successor }, (proposed) => {
      if (proposed.refusal !== null) resolve(fail(proposed.refusal));
      else this.#transfers.expect(successor, proposed.term, resolve);
    });
    const { tickMs, core } = this.#plan;
    const abandon = (): void => this.#transfers.fail({ code: 'UNKNOWN' });
    const cancel = this.#deps.clock.after(TRANSFER_TIMEOUTS * core.electionTicks * tickMs, abandon);
    return promise.finally(cancel);
  }

  status(): ConsensusStatus {
    if (this.#running === null) return emptyStatus(this.#options.id);
    const status = this.#running.core.status();
    return this.#phase === 'running' ? status : inactiveStatus(status);
  }

  /** The entries at the end of the log that this node does not know to be committed. */
  unapplied(): readonly Entry[] {
    const { appliedIndex, lastIndex } = this.status();
    return this.#running?.core.log.range(appliedIndex + 1, lastIndex) ?? [];
  }

  /** The commit index, or null while no leader is known. Unlike `status`, it does not visit every member. */
  get liveCommitIndex(): number | null {
    const core = this.#running?.core;
    return core === undefined || core.head().leader === null ? null : core.hardState().commitIndex;
  }

  /** A follower applies committed entries before they are on its disk, so the applied index alone hides a hung disk. */
  logProgress(): LogProgress {
    const index = Math.min(this.status().appliedIndex, this.#running?.core.durableIndex ?? 0);
    return { index, chunks: this.#snapshotter.installedChunks };
  }

  /** A health warning for this node's operator; null if there is none. */
  get healthWarning(): string | null {
    const core = this.#running?.core;
    if (core?.abstains) return ABSTENTION_WARNING;
    return core?.isDiskStalled && core.head().leader === null ? DISK_WARNING : null;
  }

  violations(): readonly PeerViolation[] {
    return this.#violations.list();
  }

  introduce(by: readonly NodeId[]): void {
    this.#introducers = by;
    this.#step({ type: 'introduce', by });
  }

  onChange(listener: (status: ConsensusStatus) => void): Cancel {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Creates a single-node cluster. Throws `ConsensusError` NOT_EMPTY if the log has entries, or `LogStoreError`. */
  async bootstrap(): Promise<void> {
    const { core } = this.#assertRunning();
    if (core.log.lastIndex > 0) {
      throw new ConsensusError('NOT_EMPTY', 'a new cluster needs an empty log');
    }
    const { id } = this.#options;
    const term = core.head().term + 1;
    const configuration = { voters: [id], learners: [] };
    await this.#rewrite(async () => {
      await saveLost(this.#deps.store, null);
      await this.#deps.store.write({
        hardState: { term, votedFor: id, commitIndex: 1 },
        entries: [{ kind: 'configuration', term, index: 1, configuration }],
      });
    });
  }

  /** Erases the log, term and vote. Throws `LogStoreError` if the disk fails. */
  async reset(): Promise<void> {
    this.#assertRunning();
    this.#introducers = [];
    await this.#rewrite(async () => {
      await this.#deps.store.clear();
      await saveLost(this.#deps.store, null);
    });
  }

  /** Handles a frame from an authenticated member. */
  receive(from: NodeId, frame: Uint8Array): void {
    if (this.#running === null || this.#phase !== 'running') return;
    const message = decodeMessage(frame);
    if (!message.ok) {
      this.#recordViolation(from, 'malformed', message.error.message);
    } else if (!isPlausibleTerm(message.value.term, this.#deps.clock.nowMs())) {
      this.#recordViolation(from, 'absurd-term', `term ${message.value.term}`);
    } else {
      this.#step({ type: 'message', from, message: message.value });
    }
  }

  #recordViolation(peer: NodeId, violation: ViolationKind, detail?: string): void {
    const count = this.#violations.record(peer, violation, this.#deps.clock.monotonicMs());
    if (count === null) return;
    const { severity, says } = VIOLATIONS[violation];
    this.#deps.logger[severity](
      { peer, objection: violation, says, detail, count },
      'consensus frame dropped',
    );
  }

  /** Serves a snapshot chunk to a member that needs compacted entries. See `FetchChunk`. */
  async snapshotChunk(index: number | null, number: number): Promise<SnapshotChunk | null> {
    return this.#phase === 'running' ? this.#snapshotter.part(index, number) : null;
  }

  /**
   * Reports a broken connection to a member. This is only a hint. If the member was the leader, the election starts
   * sooner.
   */
  peerLost(id: NodeId): void {
    this.#step({ type: 'peer-unreachable', peer: id });
    this.#transfers.lost(id);
  }

  #assertRunning(): Running {
    if (this.#running === null || this.#phase !== 'running') {
      throw new ConsensusError('MISUSE', `consensus is ${this.#phase}`);
    }
    return this.#running;
  }

  #refusal(): ProposalFailure | null {
    if (this.#phase !== 'running' || this.#running === null) return { code: 'STOPPED' };
    const { role, leader } = this.#running.core.head();
    return role === 'leader' ? null : { code: 'NOT_LEADER', leader };
  }

  async #load(): Promise<Running> {
    const { store, random, link, machine } = this.#deps;
    const stored = withPlausibleTerm(await store.load());
    machine.reset();
    await this.#snapshotter.restore(stored.image);
    const appliedIndex = stored.image?.at.index ?? stored.base.index;
    const lost = await loadLost(store);
    const core = new RaftCore(this.#plan.core, { ...stored, appliedIndex, lost }, random);
    const replica = new Replica(core, {
      write: (persist) => this.#beginWrite(replica, persist),
      send: (to, message) => link.send(to, encodeMessage(message)),
      apply: (entry) => this.#apply(entry),
      refused: ({ peer, violation }) => this.#recordViolation(peer, violation),
      behind: (behind) => void this.#catchUp(behind),
    });
    return { core, replica };
  }

  #run(running: Running): void {
    this.#running = running;
    running.replica.begin();
    if (this.#introducers.length > 0) running.replica.step({ type: 'introduce', by: this.#introducers });
    this.#ticker = new Ticker(this.#plan, {
      quietTicks: () => running.core.quietTicks,
      onDue: (ticks) => this.#guarded((replica) => tick(replica, ticks)),
      clock: this.#deps.clock,
    });
    this.#ticker.schedule();
    this.#notify();
  }

  /** Stops stepping and waits for the write in flight. Held messages and queued writes are lost, as in a crash. */
  async #halt(failure: ProposalFailure): Promise<void> {
    const running = this.#running;
    this.#running = null;
    this.#ticker?.stop();
    this.#failProposals(failure);
    this.#transfers.fail(failure);
    await this.#snapshotter.rest();
    await this.#write;
    // After a stop, keep the core so that its status can still be read.
    if (this.#phase !== 'running') this.#running = running;
  }

  /** Halts the core, changes the store, and restarts from what is then on disk. */
  async #rewrite(change: () => Promise<void>): Promise<void> {
    await this.#halt({ code: 'UNKNOWN' });
    try {
      await change();
      const running = await this.#load();
      if (this.#phase === 'running') this.#run(running);
    } catch (error) {
      this.#fail(error);
      throw error;
    }
  }

  async #compact({ core, replica }: Running): Promise<void> {
    try {
      const base = await this.#snapshotter.create(core);
      if (base === null || this.#running?.replica !== replica) return;
      this.#step({ type: 'compacted', index: base.index });
    } catch (error) {
      if (this.#running?.replica === replica) this.#fail(error);
    }
  }

  /** Installs the leader's snapshot, because the leader has compacted entries that this node lacks. */
  async #catchUp(behind: Behind): Promise<void> {
    const running = this.#running;
    const snapshot = await this.#snapshotter.download(behind);
    if (snapshot === null || running === null || this.#running !== running || this.#phase !== 'running')
      return;
    const { at } = snapshot;
    const { term, votedFor, commitIndex } = running.core.hardState();
    // An election may have happened during the download. A log must not end in a term above the node's current term,
    // so the node has to learn of that term first.
    if (at.index <= commitIndex || at.term > term) return;
    const hardState = { term, votedFor, commitIndex: at.index };
    // `#rewrite` reports a failure itself, and stops consensus.
    await this.#rewrite(() => this.#deps.store.begin({ image: snapshot, base: at, hardState })).catch(
      () => undefined,
    );
  }

  #flush(): void {
    this.#commands.flush((commands, answered) => this.#step({ type: 'propose', commands }, answered));
  }

  #step(input: Input, onProposed?: (proposed: Proposed) => void): void {
    this.#guarded((replica) => {
      const proposed = replica.step(input);
      if (proposed !== null) onProposed?.(proposed);
    });
  }

  #beginWrite(replica: Replica, persist: Persist): void {
    this.#write = this.#deps.store.write(persist).then(
      () => {
        if (this.#running?.replica === replica) this.#guarded(() => replica.written());
      },
      (error) => this.#fail(error),
    );
  }

  #guarded(work: (replica: Replica) => void): void {
    const running = this.#running;
    if (running === null || this.#phase !== 'running') return;
    const wasLeader = running.core.head().role === 'leader';
    try {
      tick(running.replica, this.#ticker?.takePassed() ?? 0);
      work(running.replica);
    } catch (error) {
      this.#fail(error);
      return;
    }
    this.#ticker?.schedule();
    const head = running.core.head();
    if (wasLeader && head.role !== 'leader') this.#failProposals({ code: 'UNKNOWN' });
    this.#transfers.follow(head, running.core.successor);
    if (running.core.isConfirmed && this.#reads.confirmed()) this.#deps.clock.soon(() => this.#beginRound());
    if (this.#snapshotter.isDue) void this.#compact(running);
    this.#notify();
  }

  #apply(entry: Entry): void {
    this.#snapshotter.applied(entry);
    const { index, term } = entry;
    if (entry.kind === 'command') {
      this.#commands.applied(index, term, this.#deps.machine.apply(entry.data, index));
    }
    this.#changes.applied(index, term, undefined);
  }

  /** Stops consensus after a fatal error. Nothing more is acknowledged, because memory and disk may now differ. */
  #fail(cause: unknown): void {
    if (this.#phase !== 'running') return;
    this.#phase = 'failed';
    this.#ticker?.stop();
    this.#failProposals({ code: 'STOPPED' });
    this.#transfers.fail({ code: 'STOPPED' });
    const error = cause instanceof Error ? cause : new Error(String(cause));
    this.#deps.logger.error({ err: error }, 'consensus failed');
    this.#notify();
    this.#options.onFatal?.(error);
  }

  #failProposals(failure: ProposalFailure): void {
    this.#commands.failAll(failure);
    this.#changes.failAll(failure);
    this.#reads.failAll(failure);
  }

  #notify(): void {
    const head = this.#running?.core.head() ?? emptyStatus(this.#options.id);
    if (this.#phase === 'running' && this.#lastNotified !== null && sameHead(this.#lastNotified, head))
      return;
    this.#lastNotified = head;
    const status = this.status();
    for (const listener of [...this.#listeners]) listener(status);
  }
}
