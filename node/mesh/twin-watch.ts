/**
 * Finds two processes that live at once under one peer id, and refuses the newer: nothing from its connections counts,
 * it is told where the other one is, and cut off. While another connection of a member is open, what a new one brings
 * waits for the verdict, so that no vote is taken from both.
 */
import type { Connection } from '@libp2p/interface';
import type { NodeId } from '../consensus/types.ts';
import type { Clock, Logger } from '../lib/ports.ts';
import { type PeerTable, remoteAddress } from './peer-table.ts';
import { isOlder, judge, type Start } from './starts.ts';

/** Starts of one member that are remembered as refused. */
const MAX_REFUSED = 16;
/** Time to tell of itself, for who has just connected. */
const FIRST_ANSWER_MS = 5_000;
/** For who is asked again: so long a member that was started anew waits if its old connection still looks open. */
const ANSWER_MS = 2_000;

/** What a process tells of itself. */
export interface Told {
  readonly start: Start;
  /** Where it listens. */
  readonly addresses: readonly string[];
}

/** Two processes that lived at once. */
export interface Twins {
  readonly id: NodeId;
  readonly kept: string;
  readonly refused: string;
  /** Clock.monotonicMs() */
  readonly lastAtMs: number;
}

export interface TwinWatchDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly table: Pick<PeerTable, 'get' | 'isMember'>;
  /** What the process at the other end tells now; null: nothing, or not in time. Never rejects. */
  readonly ask: (connection: Connection, limitMs: number) => Promise<Told | null>;
  /** Tells the process at the other end where the one is that keeps its place. Never rejects. */
  readonly tell: (connection: Connection, addresses: readonly string[]) => Promise<void>;
  /** Whatever was heard of this member may be of either. */
  readonly onTwins: (id: NodeId) => void;
}

export class TwinWatch {
  readonly #deps: TwinWatchDependencies;
  readonly #told = new WeakMap<Connection, Told>();
  readonly #verdicts = new WeakMap<Connection, Promise<void>>();
  readonly #shut = new WeakSet<Connection>();
  /** By member and nonce: who was kept instead. A refused one has missed what its log should hold: it stays refused. */
  readonly #refused = new Map<NodeId, Map<string, Told>>();
  readonly #seen = new Map<NodeId, Twins>();

  constructor(dependencies: TwinWatchDependencies) {
    this.#deps = dependencies;
  }

  seen(): readonly Twins[] {
    return [...this.#seen.values()];
  }

  /** A connection is open, or its peer has become a member. */
  examine(connection: Connection): Promise<void> {
    const before = this.#verdicts.get(connection) ?? Promise.resolve();
    const verdict = before.then(() => this.#examine(connection));
    this.#verdicts.set(connection, verdict);
    return verdict;
  }

  /** The member was removed: it may join anew. */
  forget(id: NodeId): void {
    this.#refused.delete(id);
    this.#seen.delete(id);
  }

  isShut(connection: Connection): boolean {
    return this.#shut.has(connection);
  }

  /** Whether what a member's connection brings counts; waits for the verdict if there is anything to judge. */
  async admits(connection: Connection): Promise<boolean> {
    const id = connection.remotePeer.toString();
    const open = this.#deps.table.get(id)?.connections ?? [];
    const isAlone = open.every((other) => other.connection === connection);
    // A stream may be here before it is told that its connection is.
    if (!isAlone || this.#refused.has(id)) await (this.#verdicts.get(connection) ?? this.examine(connection));
    return !this.#shut.has(connection);
  }

  async #examine(connection: Connection): Promise<void> {
    const { ask, table } = this.#deps;
    const id = connection.remotePeer.toString();
    const told = await ask(connection, FIRST_ANSWER_MS);
    if (told === null) return;
    this.#told.set(connection, told);
    if (!table.isMember(id)) return;
    const kept = this.#refused.get(id)?.get(told.start.nonce);
    if (kept !== undefined) return this.#refuse(id, told, kept);
    // Whom was heard before this answer: of who told of itself since, another answer would prove nothing.
    const earlier = (table.get(id)?.connections ?? []).flatMap(({ connection: other }) => {
      const before = this.#told.get(other);
      return before === undefined || this.#shut.has(other) ? [] : { other, before };
    });
    for (const { other, before } of earlier) {
      if (before.start.nonce === told.start.nonce) continue;
      const again = await ask(other, ANSWER_MS);
      const verdict = judge(before.start, told.start, again?.start ?? null);
      if (verdict === 'restarted') other.abort(new Error('the peer has restarted'));
      if (verdict !== 'twins') continue;
      if (isOlder(before.start, told.start)) return this.#refuse(id, told, before);
      this.#refuse(id, before, told);
    }
  }

  #refuse(id: NodeId, refused: Told, kept: Told): void {
    const { clock, logger, onTwins, table, tell } = this.#deps;
    const starts = this.#refused.get(id) ?? new Map<string, Told>();
    this.#refused.set(id, starts.set(refused.start.nonce, kept));
    const [oldest] = starts.keys();
    if (starts.size > MAX_REFUSED && oldest !== undefined) starts.delete(oldest);
    const open = (table.get(id)?.connections ?? []).map(({ connection }) => connection);
    const addressOf = (told: Told): string => whereIs(told, open, this.#told);
    const twins = { id, kept: addressOf(kept), refused: addressOf(refused), lastAtMs: clock.monotonicMs() };
    this.#seen.set(id, twins);
    logger.error(
      { peer: id, kept: twins.kept, refused: twins.refused },
      'two processes use the peer id of one member',
    );
    for (const connection of open) {
      const isRefused = this.#told.get(connection)?.start.nonce === refused.start.nonce;
      if (!isRefused || this.#shut.has(connection)) continue;
      this.#shut.add(connection);
      void tell(connection, kept.addresses).then(() => connection.abort(new Error('duplicate peer id')));
    }
    onTwins(id);
  }
}

/** Of the addresses that a process tells the one that it is seen at; else where its connection comes from. */
function whereIs(
  { start, addresses }: Told,
  open: readonly Connection[],
  told: WeakMap<Connection, Told>,
): string {
  const connection = open.find((each) => told.get(each)?.start.nonce === start.nonce) ?? null;
  const remote = remoteAddress(connection);
  const hostOf = (address: string | null): string | undefined => address?.split('/')[2];
  const seen = addresses.find((address) => hostOf(address) === hostOf(remote));
  return seen ?? remote ?? addresses[0] ?? 'an unknown address';
}
