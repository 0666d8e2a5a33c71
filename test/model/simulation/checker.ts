/**
 * Checks Raft's safety properties (Raft paper, figure 3) from outside the nodes. Each check throws a `Violation` as
 * soon as it fails.
 */
import { isDeepStrictEqual } from 'node:util';
import { quorum } from '../../../node/cluster/consensus/configuration.ts';
import type { Message } from '../../../node/cluster/consensus/messages.ts';
import type { Entry, NodeId } from '../../../node/cluster/consensus/types.ts';
import type { SimNode } from './sim-node.ts';

export class Violation extends Error {
  readonly property: string;

  constructor(property: string, detail: string) {
    super(`${property}: ${detail}`);
    this.name = 'Violation';
    this.property = property;
  }
}

interface CommittedRecord {
  readonly entry: Entry;
  /** The term of the node that first applied the entry. */
  readonly inTerm: number;
}

const describe = (entry: Entry): string => `${entry.index}@${entry.term} ${entry.kind}`;

export function sameEntry(a: Entry, b: Entry): boolean {
  if (a === b) return true;
  if (a.term !== b.term || a.index !== b.index || a.kind !== b.kind) return false;
  if (a.kind === 'command' && b.kind === 'command') return Buffer.compare(a.data, b.data) === 0;
  if (a.kind === 'configuration' && b.kind === 'configuration') {
    return JSON.stringify(a.configuration) === JSON.stringify(b.configuration);
  }
  return true;
}

/** The safety checks. The simulation calls `logsMatch` periodically, and the other checks on each event. */
export interface Checks {
  readonly committedCount: number;
  leads(node: SimNode, term: number): void;
  stepped(node: SimNode): void;
  sends(from: NodeId, to: NodeId, message: Message): void;
  applies(node: SimNode, entry: Entry): void;
  acknowledged(index: number, data: Uint8Array): void;
  logsMatch(): void;
}

/**
 * Checks the only property that survives a lying voter: a running node never replaces an entry that it has applied.
 */
export class AppliedPrefixChecker implements Checks {
  readonly #applied = new Map<SimNode, Entry[]>();

  get committedCount(): number {
    return Math.max(0, ...[...this.#applied.values()].map(({ length }) => length));
  }

  leads(): void {}
  stepped(): void {}
  sends(): void {}
  acknowledged(): void {}

  applies(node: SimNode, entry: Entry): void {
    if (entry.index !== node.applied + 1) {
      throw new Violation('order', `${node.id} applies ${describe(entry)} after ${node.applied}`);
    }
    const applied = this.#applied.get(node) ?? [];
    applied.length = entry.index - 1;
    applied.push(entry);
    this.#applied.set(node, applied);
  }

  logsMatch(): void {
    for (const [node, applied] of this.#applied) {
      if (!node.alive) continue;
      for (const entry of applied.slice(0, node.applied)) {
        const held = node.core.log.entryAt(entry.index);
        if (held === null || !sameEntry(held, entry))
          throw new Violation('own word', `${node.id} has applied ${describe(entry)} and took it back`);
      }
    }
  }
}

export class Checker implements Checks {
  readonly #nodes: readonly SimNode[];
  readonly #leaders = new Map<number, NodeId>();
  readonly #votes = new Map<string, NodeId>();
  readonly #committed: CommittedRecord[] = [];
  /** The term and commit index of each node that was leader at its last step. */
  readonly #commitOfLeader = new Map<SimNode, { readonly term: number; readonly index: number }>();

  constructor(nodes: readonly SimNode[]) {
    this.#nodes = nodes;
  }

  get committedCount(): number {
    return this.#committed.length;
  }

  /**
   * Checks election safety (at most one leader per term) and leader completeness (a leader has every committed entry).
   */
  leads(node: SimNode, term: number): void {
    const other = this.#leaders.get(term);
    if (other !== undefined && other !== node.id) {
      throw new Violation('election safety', `${other} and ${node.id} both lead term ${term}`);
    }
    if (other === node.id) return;
    this.#leaders.set(term, node.id);
    this.#configurationIsNewest(node);
    for (const { entry, inTerm } of this.#committed) {
      if (inTerm < term) this.#assertHolds(node, entry);
    }
  }

  /** Section 5.4.2: a leader advances its commit index only to entries of its own term. */
  stepped(node: SimNode): void {
    const { role, term } = node.head();
    if (role !== 'leader') {
      this.#commitOfLeader.delete(node);
      return;
    }
    const before = this.#commitOfLeader.get(node);
    if (before?.term === term && before.index === node.applied) return;
    this.#commitOfLeader.set(node, { term, index: node.applied });
    if (before?.term === term && node.core.log.termAt(node.applied) !== term) {
      throw new Violation(
        'commit rule',
        `${node.id} leads ${term} and commits ${node.applied} of an earlier term`,
      );
    }
  }

  /** Checks that a node votes at most once per term, even across restarts. */
  sends(from: NodeId, to: NodeId, message: Message): void {
    if (message.type === 'vote-response' && message.granted && !message.pre)
      this.#vote(from, message.term, to);
    const asksForVote = message.type === 'vote-request' && !message.pre;
    if (asksForVote || message.type === 'transfer-vote-request') this.#vote(from, message.term, from);
  }

  #vote(voter: NodeId, term: number, candidate: NodeId): void {
    const key = `${voter} in ${term}`;
    const before = this.#votes.get(key);
    if (before !== undefined && before !== candidate) {
      throw new Violation('one vote a term', `${key} voted for ${before} and for ${candidate}`);
    }
    this.#votes.set(key, candidate);
  }

  /** Checks state machine safety, and that a committed entry is on the disks of a majority. */
  applies(node: SimNode, entry: Entry): void {
    if (entry.index !== node.applied + 1) {
      throw new Violation('order', `${node.id} applies ${describe(entry)} after ${node.applied}`);
    }
    const known = this.#committed[entry.index - 1];
    if (known === undefined) {
      this.#commits(node, entry);
    } else if (!sameEntry(known.entry, entry)) {
      throw new Violation(
        'state machine safety',
        `${node.id} applies ${describe(entry)}, another node applied ${describe(known.entry)}`,
      );
    }
  }

  #commits(node: SimNode, entry: Entry): void {
    const { term, role, configuration } = node.head();
    this.#committed.push({ entry, inTerm: term });
    if (role === 'leader') {
      const held = this.#nodes.filter((other) => {
        if (!configuration.voters.includes(other.id)) return false;
        // Only committed entries are compacted, so a compacted entry counts as stored.
        if (entry.index <= other.disk.base.index) return true;
        // A voter that lost the entry to disk damage abstains from voting until it has the entry again.
        if (entry.index <= (other.disk.lost?.index ?? 0)) return true;
        const stored = other.disk.entryAt(entry.index);
        return stored !== undefined && sameEntry(stored, entry);
      });
      if (held.length < quorum(configuration)) {
        throw new Violation(
          'durability',
          `${node.id} commits ${describe(entry)} that only ${held.length} of ${configuration.voters.length} voters have on disk`,
        );
      }
    }
    for (const other of this.#nodes) {
      if (!other.alive) continue;
      const head = other.head();
      if (head.role === 'leader' && head.term > term) this.#assertHolds(other, entry);
    }
  }

  #assertHolds(node: SimNode, entry: Entry): void {
    if (entry.index <= node.core.log.baseIndex) return;
    const held = node.core.log.entryAt(entry.index);
    if (held === null || !sameEntry(held, entry)) {
      throw new Violation(
        'leader completeness',
        `${node.id} leads term ${node.head().term} without ${describe(entry)}, which is committed`,
      );
    }
  }

  /** Checks that an acknowledged proposal is committed at the index that its proposer was given. */
  acknowledged(index: number, data: Uint8Array): void {
    const known = this.#committed[index - 1]?.entry;
    if (known?.kind !== 'command' || Buffer.compare(known.data, data) !== 0) {
      throw new Violation(
        'acknowledged is kept',
        `${index} holds ${known === undefined ? 'nothing' : describe(known)}`,
      );
    }
  }

  /** Checks log matching: if two logs agree on an entry, they agree on all earlier entries. */
  logsMatch(): void {
    const logs = this.#nodes.filter((node) => node.alive);
    for (const node of logs) this.#configurationIsNewest(node);
    for (const [position, a] of logs.entries()) {
      for (const b of logs.slice(position + 1)) this.#pairMatches(a, b);
    }
  }

  /** Thesis, section 4.1: the active configuration is the newest one in the log, including its compacted part. */
  #configurationIsNewest(node: SimNode): void {
    const { log } = node.core;
    for (let index = log.lastIndex; index > 0; index--) {
      const entry = index > log.baseIndex ? log.entryAt(index) : this.#committed[index - 1]?.entry;
      if (entry?.kind !== 'configuration') continue;
      if (isDeepStrictEqual(entry.configuration, node.head().configuration)) return;
      throw new Violation(
        'configuration',
        `${node.id} doesn't go by ${describe(entry)}, the newest in its log`,
      );
    }
  }

  #pairMatches(a: SimNode, b: SimNode): void {
    const shorter = Math.min(a.core.log.lastIndex, b.core.log.lastIndex);
    let agree = false;
    for (let index = shorter; index > 0; index--) {
      const ofA = a.core.log.entryAt(index);
      const ofB = b.core.log.entryAt(index);
      if (ofA === null || ofB === null) continue;
      if (ofA.term === ofB.term && !sameEntry(ofA, ofB)) {
        throw new Violation('log matching', `${a.id} and ${b.id} differ in ${describe(ofA)}`);
      }
      agree ||= ofA.term === ofB.term;
      if (agree && ofA.term !== ofB.term) {
        throw new Violation('log matching', `${a.id} and ${b.id} differ at ${index} but agree after it`);
      }
    }
  }
}
