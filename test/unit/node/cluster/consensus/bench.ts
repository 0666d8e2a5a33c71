/** Real cores and replicas, with every message, tick and sync driven by the test. */
import { RaftCore } from '../../../../../node/cluster/consensus/core.ts';
import type { CoreOptions } from '../../../../../node/cluster/consensus/core-state.ts';
import type {
  Behind,
  Input,
  Message,
  MessageOf,
  Persist,
  Proposed,
} from '../../../../../node/cluster/consensus/messages.ts';
import type { ViolationKind } from '../../../../../node/cluster/consensus/protocol-violations.ts';
import { Replica } from '../../../../../node/cluster/consensus/replica.ts';
import type { Configuration, Entry, NodeId } from '../../../../../node/cluster/consensus/types.ts';
import { MemoryDisk } from '../../../../support/memory-log-store.ts';

export interface Envelope {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly message: Message;
}

export const ELECTION_TICKS = 10;

export class BenchNode {
  readonly id: NodeId;
  readonly disk = new MemoryDisk();
  readonly applied: Entry[] = [];
  readonly refused: ViolationKind[] = [];
  behind: Behind | null = null;
  /** When false, writes wait for `sync`. */
  autoSync = true;
  /** The value of `dice.next()`; 0 gives the shortest election timeout. Nodes listed later get longer timeouts. */
  randomValue = 0;
  core!: RaftCore;
  replica!: Replica;
  inFlight: Persist | null = null;
  /** Receives a line for each write and applied entry. */
  trace: ((line: string) => void) | null = null;
  readonly #options: CoreOptions;
  readonly #send: (envelope: Envelope) => void;

  constructor(options: CoreOptions, send: (envelope: Envelope) => void) {
    this.id = options.id;
    this.#options = options;
    this.#send = send;
  }

  /** (Re)starts from what is on disk; a write in flight is lost. */
  start(): void {
    this.inFlight = null;
    this.applied.length = 0;
    const { hardState, entries, lost } = this.disk;
    const seed = { hardState, entries: [...entries], lost };
    this.core = new RaftCore(this.#options, seed, { next: () => this.randomValue });
    this.replica = new Replica(this.core, {
      write: (persist) => {
        this.inFlight = persist;
        this.trace?.(`${this.id} writes ${persistText(persist)}`);
      },
      send: (to, message) => this.#send({ from: this.id, to, message }),
      apply: (entry) => {
        this.applied.push(entry);
        this.trace?.(`${this.id} applies ${entry.index} ${entryText(entry)}`);
      },
      behind: (behind) => {
        this.behind = behind;
        this.trace?.(`${this.id} needs the state of ${behind.leader} at ${behind.index}`);
      },
      refused: ({ peer, violation }) => {
        this.refused.push(violation);
        this.trace?.(`${this.id} refuses ${peer}: ${violation}`);
      },
    });
    this.replica.begin();
  }

  step(input: Input): Proposed | null {
    const proposed = this.replica.step(input);
    if (this.autoSync) this.sync();
    return proposed;
  }

  /** Completes all pending writes. */
  sync(): void {
    while (this.inFlight !== null) this.syncOne();
  }

  syncOne(): void {
    const persist = this.inFlight;
    if (persist === null) return;
    this.disk.write(persist);
    this.inFlight = null;
    this.trace?.(`${this.id} synced #${persist.sequence}`);
    this.replica.written();
  }

  tick(times = 1): void {
    for (let tick = 0; tick < times; tick++) this.step({ type: 'tick' });
  }

  propose(...commands: string[]): Proposed | null {
    return this.step({ type: 'propose', commands: commands.map((text) => new TextEncoder().encode(text)) });
  }

  receive(from: NodeId, message: Message): void {
    this.step({ type: 'message', from, message });
  }

  /** Returns the log as "term:payload" strings, for use in assertions. */
  log(): string[] {
    const lines: string[] = [];
    for (let index = this.core.log.baseIndex + 1; index <= this.core.log.lastIndex; index++) {
      const entry = this.core.log.entryAt(index);
      if (entry !== null) lines.push(entryText(entry));
    }
    return lines;
  }

  commands(): string[] {
    return this.applied.flatMap((entry) =>
      entry.kind === 'command' ? [new TextDecoder().decode(entry.data)] : [],
    );
  }
}

export const entryText = (entry: Entry): string => {
  if (entry.kind === 'noop') return `${entry.term}:noop`;
  if (entry.kind === 'command') return `${entry.term}:${new TextDecoder().decode(entry.data)}`;
  const { voters, learners } = entry.configuration;
  return `${entry.term}:{${voters.join(' ')}|${learners.join(' ')}}`;
};

const persistText = ({ sequence, hardState: { term, votedFor, commitIndex }, entries }: Persist): string => {
  const log =
    entries.length === 0 ? '' : `, log from ${entries[0]?.index}: ${entries.map(entryText).join(' ')}`;
  return `#${sequence} term ${term} vote ${votedFor ?? '-'} commit ${commitIndex}${log}`;
};

export class Bench {
  readonly nodes = new Map<NodeId, BenchNode>();
  /** Messages that have been sent, but not yet delivered or dropped. */
  pendingMessages: Envelope[] = [];
  /** Every message that has been sent. */
  readonly sent: Envelope[] = [];

  onSent: ((envelope: Envelope) => void) | null = null;
  readonly #options: Partial<CoreOptions>;

  constructor(ids: readonly NodeId[], configuration: Configuration, options: Partial<CoreOptions> = {}) {
    this.#options = options;
    for (const [position, id] of ids.entries()) {
      const node = this.#make(id);
      node.randomValue = (0.9 * position) / ids.length;
      if ([...configuration.voters, ...configuration.learners].includes(id)) {
        node.disk.write({
          hardState: { term: 1, votedFor: null, commitIndex: 1 },
          entries: [{ kind: 'configuration', term: 1, index: 1, configuration }],
        });
      }
      node.start();
    }
  }

  /** Adds a node that is in no configuration. */
  add(id: NodeId): void {
    this.#make(id).start();
  }

  #make(id: NodeId): BenchNode {
    const node = new BenchNode({ ...DEFAULTS, ...this.#options, id }, (envelope) => {
      this.pendingMessages.push(envelope);
      this.sent.push(envelope);
      this.onSent?.(envelope);
    });
    this.nodes.set(id, node);
    return node;
  }

  node(id: NodeId): BenchNode {
    const node = this.nodes.get(id);
    if (node === undefined) throw new Error(`no node ${id}`);
    return node;
  }

  /** Delivers messages until none are left, except those that `drop` selects. */
  deliver(drop: (envelope: Envelope) => boolean = () => false): void {
    for (let round = 0; this.pendingMessages.length > 0; round++) {
      if (round > 1000) throw new Error('they never fall silent');
      for (const envelope of this.pendingMessages.splice(0)) {
        if (!drop(envelope)) this.nodes.get(envelope.to)?.receive(envelope.from, envelope.message);
      }
    }
  }

  /** Delivers all messages, but drops those to and from the given nodes. */
  deliverWithout(...ids: readonly NodeId[]): void {
    this.deliver(({ from, to }) => ids.includes(from) || ids.includes(to));
  }

  /** Ticks node `id` until it campaigns, and then delivers the messages. */
  campaign(id: NodeId, drop?: (envelope: Envelope) => boolean): void {
    const node = this.node(id);
    const before = this.sent.length;
    for (let tick = 0; tick < 4 * ELECTION_TICKS; tick++) {
      node.tick();
      if (this.sent.slice(before).some(({ from, message }) => from === id && message.type === 'vote-request'))
        break;
      if (node.core.head().role === 'leader') break;
    }
    this.deliver(drop);
  }

  /** Ticks every node, and delivers the messages after each tick. */
  tick(times: number, drop?: (envelope: Envelope) => boolean): void {
    for (let tick = 0; tick < times; tick++) {
      for (const node of this.nodes.values()) node.tick();
      this.deliver(drop);
    }
  }

  /** The messages of that type that `id` sent, from index `start` of `sent`. */
  sentBy<Type extends Message['type']>(id: NodeId, type: Type, start = 0): MessageOf<Type>[] {
    return this.sent
      .slice(start)
      .filter(({ from, message }) => from === id && message.type === type)
      .map(({ message }) => message as MessageOf<Type>);
  }
}

const DEFAULTS: Omit<CoreOptions, 'id'> = {
  heartbeatTicks: 1,
  electionTicks: ELECTION_TICKS,
  fastElectionTicks: 3,
  maxAppendBytes: 1_000_000,
  windowAppends: 8,
  maxUncommittedBytes: 1_000_000,
};

/** The configuration of an existing cluster with only voters. */
export const voters = (...ids: NodeId[]): Configuration => ({ voters: ids, learners: [] });

export function threeVoters(options: Partial<CoreOptions> = {}): Bench {
  return new Bench(['a', 'b', 'c'], voters('a', 'b', 'c'), options);
}

export const command = (term: number, index: number, text: string): Entry => ({
  kind: 'command',
  term,
  index,
  data: new TextEncoder().encode(text),
});
