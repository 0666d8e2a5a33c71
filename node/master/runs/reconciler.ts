/**
 * Keeps the runs table and the workers in agreement. The workers are asked what they hold; the table says what
 * they should. What is missing there is queued again, what is too much there is ended, what was never brought
 * (a new master after an old one) is brought. Every step is fenced, so that acting on a stale answer is harmless.
 */

import type { ControlResponse } from '../../../protocols/schema/messages.ts';
import { isPlaced, type Run } from '../../../protocols/schema/run.ts';
import type { NodeId } from '../../consensus/types.ts';
import type { Cancel, Clock, Logger } from '../../lib/ports.ts';
import type { CapacityBoard } from '../../membership/capacity-board.ts';
import type { Mesh } from '../../mesh/types.ts';
import { culpritOf, startedShortlyBefore } from '../../scheduler/filters/poison-runs.ts';
import type { Tables } from '../../state/tables.ts';
import type { Dispatcher } from './dispatcher.ts';

const PERIOD_MS = 1_000;
/** Of more members each is asked in its turn: a question costs the master some of its time. */
const ASKED_A_ROUND = 100;
const CALL_TIMEOUT_MS = 3_000;
/** A node that did not answer for this long has lost its runs. */
export const NODE_LOST_MS = 10_000;

export interface ReconcilerDependencies {
  readonly tables: Tables;
  readonly board: Pick<CapacityBoard, 'get'>;
  readonly dispatcher: Dispatcher;
  readonly call: Mesh['call'];
  /** Of this master: a worker tells an earlier one nothing. */
  readonly term: () => number;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class Reconciler {
  readonly #deps: ReconcilerDependencies;
  /** When (monotonic) a node with runs was first found silent. */
  readonly #silentSince = new Map<NodeId, number>();
  readonly #asking = new Set<NodeId>();
  /** Which of the members comes next. */
  #turn = 0;
  #stop: Cancel | null = null;

  constructor(dependencies: ReconcilerDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    this.#stop = this.#deps.clock.every(PERIOD_MS, () => this.#round());
    // What an earlier master has never brought shall not wait for its turn.
    this.#round(Number.POSITIVE_INFINITY);
  }

  stop(): void {
    this.#stop?.();
    this.#stop = null;
  }

  #round(most = ASKED_A_ROUND): void {
    const { tables } = this.#deps;
    const byNode = Map.groupBy(tables.activeRuns().filter(isPlaced), ({ assignment }) => assignment?.node);
    const gone = [...byNode.keys()].filter((node) => node !== undefined && !tables.member(node));
    for (const node of new Set([...gone, ...this.#silentSince.keys(), ...this.#inTurn(most)]))
      if (node !== undefined) void this.#reconcile(node, byNode.get(node) ?? []);
  }

  #inTurn(most: number): readonly NodeId[] {
    const members = this.#deps.tables.members();
    const count = Math.min(most, members.length);
    const from = this.#turn;
    this.#turn = members.length === 0 ? 0 : (from + count) % members.length;
    return Array.from({ length: count }, (_, at) => members[(from + at) % members.length]?.id ?? '');
  }

  async #reconcile(node: NodeId, placed: readonly Run[]): Promise<void> {
    if (this.#asking.has(node)) return;
    this.#asking.add(node);
    try {
      if (!this.#deps.tables.member(node)) {
        this.#silentSince.delete(node);
        await this.#requeueAll(node, placed, 'its node was removed from the cluster');
        return;
      }
      // Only what was acknowledged *before* the question can be missing from the answer.
      const acknowledged = new Set(
        placed.filter((run) => this.#deps.dispatcher.acknowledged(run)).map(keyOf),
      );
      const question = { type: 'held', masterTerm: this.#deps.term() } as const;
      const answer = await this.#deps.call(node, question, { timeoutMs: CALL_TIMEOUT_MS });
      if (!this.#stop) return;
      if (answer.ok && answer.value.type === 'held') {
        this.#silentSince.delete(node);
        await this.#compare(node, placed, acknowledged, answer.value);
      } else if (placed.length > 0) {
        await this.#missed(node, placed);
      }
    } finally {
      this.#asking.delete(node);
    }
  }

  async #compare(
    node: NodeId,
    placed: readonly Run[],
    acknowledged: ReadonlySet<string>,
    { attempts: held, upMs }: Held,
  ): Promise<void> {
    const there = new Set(held.map((attempt) => `${attempt.runId}/${attempt.attempt}`));
    const bootedAtMs = upMs === undefined ? 0 : this.#deps.clock.nowMs() - upMs;
    const isOfBefore = ({ assignment }: Run): boolean => (assignment?.atMs ?? 0) < bootedAtMs;
    const gone: Run[] = [];
    for (const run of placed.map((old) => this.#deps.tables.run(old.spec.id))) {
      if (!run || !isPlaced(run) || run.assignment?.node !== node || there.has(keyOf(run))) continue;
      // Deposed meanwhile: the tables may be those of a later master, of whose runs the answer says nothing.
      if (!this.#stop) return;
      const isOfEarlierMaster = this.#deps.dispatcher.acknowledged(run) === null;
      // That one may not have brought it. Or it did, and the daemon died of it at once.
      if (isOfEarlierMaster && run.state === 'assigned' && !isOfBefore(run))
        await this.#deps.dispatcher.send(run);
      else if (isOfEarlierMaster || acknowledged.has(keyOf(run))) gone.push(run);
    }
    const [lost, missing] = [gone.filter(isOfBefore), gone.filter((run) => !isOfBefore(run))];
    await this.#requeueAll(node, missing, 'its node no longer has it');
    await this.#requeueAll(node, lost, 'its node was restarted', bootedAtMs);
    if (!this.#stop) return;
    for (const attempt of held) {
      if (attempt.phase !== 'running') continue;
      const run = this.#deps.tables.run(attempt.runId);
      const current = run && isPlaced(run) && run.assignment?.attempt === attempt.attempt;
      if (!current) this.#deps.dispatcher.cancel(node, attempt.runId, attempt);
    }
  }

  async #missed(node: NodeId, placed: readonly Run[]): Promise<void> {
    const now = this.#deps.clock.monotonicMs();
    const since = this.#silentSince.get(node) ?? now;
    this.#silentSince.set(node, since);
    if (now - since < NODE_LOST_MS) return;
    this.#deps.logger.warn({ node, runs: placed.length }, 'node lost with runs');
    const wasLeaving = this.#deps.board.get(node)?.notice.takesRuns === false;
    const diedAtMs = wasLeaving ? null : this.#deps.clock.nowMs() - (now - since);
    await this.#requeueAll(
      node,
      placed,
      `its node has been unresponsive for ${NODE_LOST_MS / 1000} s`,
      diedAtMs,
    );
  }

  /** @param diedAtMs when their node died with them; null: it did not, or was about to be stopped */
  async #requeueAll(
    node: NodeId,
    placed: readonly Run[],
    reason: string,
    diedAtMs: number | null = null,
  ): Promise<void> {
    if (placed.length === 0) return;
    const { dispatcher, tables } = this.#deps;
    const isDeath = diedAtMs !== null && !tables.isDrained(node);
    const young = placed.filter((run) => isDeath && startedShortlyBefore(run, diedAtMs));
    const culprit = culpritOf(node, young);
    for (const run of placed) {
      if (run === culprit) await dispatcher.fail(run, this.#verdict(run, node));
      else await dispatcher.requeue(run, reason, young.includes(run) ? { died: true } : {});
    }
  }

  #verdict({ deaths = [] }: Run, node: NodeId): string {
    const nodes = [...new Set([...deaths, node])].map((id) => this.#deps.tables.member(id)?.name ?? id);
    return `${nodes.join(' and ')} died soon after the run started there, so it is not retried: check whether it crashes nodes, or submit it again`;
  }
}

/** What a worker answers. */
type Held = Extract<ControlResponse, { type: 'held' }>;

function keyOf(run: Run): string {
  return `${run.spec.id}/${run.assignment?.attempt}`;
}
