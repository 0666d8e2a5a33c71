/**
 * Detects two live processes with the same peer id and rejects the newer process. That process's traffic is ignored,
 * it is sent the addresses of the older process, and it is disconnected. While a member has another open connection,
 * traffic on a new connection waits for the verdict, so that votes are never accepted from both processes.
 */
import type { Connection } from '@libp2p/interface';
import { LRUCache } from 'lru-cache';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import type { NodeId } from '../consensus/types.ts';
import { type PeerTable, remoteAddress } from './peer-table.ts';
import { compareStarts, isOlder, type ProcessStart } from './process-start.ts';

/** Maximum number of rejected processes remembered per member. */
const MAX_REFUSED = 16;
/** Timeout for the identify response on a new connection. */
const FIRST_RESPONSE_MS = 5_000;
/**
 * Timeout for the repeated identify request on an older connection. A restarted member waits this long if its old
 * connection still appears open.
 */
const RESPONSE_MS = 2_000;

/** What a process reports about itself through identify. */
export interface ProcessReport {
  readonly start: ProcessStart;
  /** The process's listen addresses. */
  readonly addresses: readonly string[];
}

/** Two processes that were alive at the same time with one peer id. */
export interface DuplicatePeer {
  readonly id: NodeId;
  readonly kept: string;
  readonly refused: string;
  /** Time of the latest detection, from `Clock.monotonicMs()`. */
  readonly lastAtMs: number;
}

export interface DuplicatePeerDetectorDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly table: Pick<PeerTable, 'get' | 'isMember'>;
  /**
   * Sends an identify request. Returns null if no start record (which identifies the remote process) arrives in time.
   * Never rejects.
   */
  readonly requestReport: (connection: Connection, limitMs: number) => Promise<ProcessReport | null>;
  /** Sends the addresses of the accepted process to the rejected process. The promise never rejects. */
  readonly notify: (connection: Connection, addresses: readonly string[]) => Promise<void>;
  /** Called when duplicates are found. Earlier messages from this member may have come from either process. */
  readonly onDuplicate: (id: NodeId) => void;
}

export class DuplicatePeerDetector {
  readonly #deps: DuplicatePeerDetectorDependencies;
  readonly #reports = new WeakMap<Connection, ProcessReport>();
  readonly #verdicts = new WeakMap<Connection, Promise<void>>();
  readonly #blocked = new WeakSet<Connection>();
  /**
   * Maps a member and the nonce of a rejected process to the process that was accepted instead. A rejected process
   * stays rejected, because it has missed Raft entries that the member's log should contain.
   */
  readonly #refused = new Map<NodeId, LRUCache<string, ProcessReport>>();
  readonly #seen = new Map<NodeId, DuplicatePeer>();

  constructor(dependencies: DuplicatePeerDetectorDependencies) {
    this.#deps = dependencies;
  }

  seen(): readonly DuplicatePeer[] {
    return [...this.#seen.values()];
  }

  /**
   * Checks whether a connection leads to a duplicate process. Called when the connection opens, and when its peer
   * becomes a member.
   */
  examine(connection: Connection): Promise<void> {
    const before = this.#verdicts.get(connection) ?? Promise.resolve();
    const verdict = before.then(() => this.#examine(connection));
    this.#verdicts.set(connection, verdict);
    return verdict;
  }

  /** Forgets a removed member, so that it can join again. */
  forget(id: NodeId): void {
    this.#refused.delete(id);
    this.#seen.delete(id);
  }

  isBlocked(connection: Connection): boolean {
    return this.#blocked.has(connection);
  }

  /** Whether to accept traffic on a member's connection. Waits for the verdict if a duplicate is possible. */
  async admits(connection: Connection): Promise<boolean> {
    const id = connection.remotePeer.toString();
    const open = this.#deps.table.get(id)?.connections ?? [];
    const isAlone = open.every((other) => other.connection === connection);
    // A stream can arrive before the open event of its connection.
    if (!isAlone || this.#refused.has(id)) await (this.#verdicts.get(connection) ?? this.examine(connection));
    return !this.#blocked.has(connection);
  }

  async #examine(connection: Connection): Promise<void> {
    const { requestReport, table } = this.#deps;
    const id = connection.remotePeer.toString();
    const report = await requestReport(connection, FIRST_RESPONSE_MS);
    if (report === null) return;
    this.#reports.set(connection, report);
    if (!table.isMember(id)) return;
    const kept = this.#refused.get(id)?.get(report.start.nonce);
    if (kept !== undefined) return this.#refuse(id, report, kept);
    // Compare only with connections that answered the identify request before this connection did. Only if such a
    // connection answers again is it proven that both processes were alive at once.
    const earlier = (table.get(id)?.connections ?? []).flatMap(({ connection: other }) => {
      const before = this.#reports.get(other);
      return before === undefined || this.#blocked.has(other) ? [] : { other, before };
    });
    for (const { other, before } of earlier) {
      if (before.start.nonce === report.start.nonce) continue;
      const again = await requestReport(other, RESPONSE_MS);
      const verdict = compareStarts(before.start, report.start, again?.start ?? null);
      if (verdict === 'restarted') other.abort(new Error('the peer has restarted'));
      if (verdict !== 'twins') continue;
      if (isOlder(before.start, report.start)) return this.#refuse(id, report, before);
      this.#refuse(id, before, report);
    }
  }

  #refuse(id: NodeId, refused: ProcessReport, kept: ProcessReport): void {
    const { clock, logger, onDuplicate, table, notify } = this.#deps;
    const starts = this.#refused.get(id) ?? new LRUCache<string, ProcessReport>({ max: MAX_REFUSED });
    this.#refused.set(id, starts.set(refused.start.nonce, kept));
    const open = (table.get(id)?.connections ?? []).map(({ connection }) => connection);
    const addressOf = (report: ProcessReport): string => addressOfProcess(report, open, this.#reports);
    const duplicate = {
      id,
      kept: addressOf(kept),
      refused: addressOf(refused),
      lastAtMs: clock.monotonicMs(),
    };
    this.#seen.set(id, duplicate);
    logger.error(
      { peer: id, kept: duplicate.kept, refused: duplicate.refused },
      'two processes use the peer id of one member',
    );
    for (const connection of open) {
      const isRefused = this.#reports.get(connection)?.start.nonce === refused.start.nonce;
      if (!isRefused || this.#blocked.has(connection)) continue;
      this.#blocked.add(connection);
      void notify(connection, kept.addresses).then(() => connection.abort(new Error('duplicate peer id')));
    }
    onDuplicate(id);
  }
}

/** The reported address whose host matches the connection's remote host, or else the connection's remote address. */
function addressOfProcess(
  { start, addresses }: ProcessReport,
  open: readonly Connection[],
  report: WeakMap<Connection, ProcessReport>,
): string {
  const connection = open.find((each) => report.get(each)?.start.nonce === start.nonce) ?? null;
  const remote = remoteAddress(connection);
  const hostOf = (address: string | null): string | undefined => address?.split('/')[2];
  const seen = addresses.find((address) => hostOf(address) === hostOf(remote));
  return seen ?? remote ?? addresses[0] ?? 'an unknown address';
}
