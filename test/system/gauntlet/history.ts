/**
 * Records the clients' operations and checks them. Each run is a separate object whose state only advances. A history
 * is therefore linearizable exactly when no read of a run returns an earlier state than one that was read or
 * acknowledged before that read began (Herlihy & Wing 1990, section 3.3: linearizability is local). Pure.
 */
import { isTerminal, type RunState } from '../../../protocols/schema/run.ts';
import { Violation } from '../../model/simulation/checker.ts';

/** An accepted submission. All times are in ms on one monotonic clock. */
export interface Acceptance {
  readonly key: string;
  readonly runId: string;
  readonly via: string;
  readonly endedAtMs: number;
}

/** A completed read of a run. */
export interface Read {
  readonly runId: string;
  readonly via: string;
  readonly beganAtMs: number;
  readonly endedAtMs: number;
  /** The run as it was read, or null if the node reported that the run does not exist. */
  readonly run: SeenRun | null;
}

export interface SeenRun {
  readonly state: RunState;
  readonly attempts: number;
  /** The recorded result, or null while the run is unfinished. */
  readonly outcome: string | null;
}

export class History {
  readonly accepted: Acceptance[] = [];
  readonly reads: Read[] = [];

  violations(): Violation[] {
    const reads = Map.groupBy(this.reads, ({ runId }) => runId);
    // If a run was accepted several times with the same key, the first acceptance counts.
    const first = new Map(this.accepted.toReversed().map((acceptance) => [acceptance.runId, acceptance]));
    return [
      ...this.#keysOfSeveralRuns(),
      ...[...first.values()].flatMap((acceptance) => {
        const ofRun = reads.get(acceptance.runId) ?? [];
        return [...staleReads(acceptance, ofRun), ...results(ofRun), ...ending(acceptance, ofRun)];
      }),
    ];
  }

  #keysOfSeveralRuns(): Violation[] {
    return [...Map.groupBy(this.accepted, ({ key }) => key)].flatMap(([key, all]) => {
      const runs = new Set(all.map(({ runId }) => runId));
      return runs.size === 1 ? [] : [new Violation('one run a key', `${key} is ${[...runs].join(' and ')}`)];
    });
  }
}

/** Returns a number that grows as a run advances. A requeued run ranks after the attempt that was abandoned. */
function progressOf(run: SeenRun | null): number {
  if (run === null) return -1;
  if (isTerminal(run)) return Number.POSITIVE_INFINITY;
  return 3 * run.attempts + (run.state === 'assigned' ? 0 : run.state === 'running' ? 1 : 2);
}

/** Returns the first stale read of the run, if there is one. */
function staleReads(accepted: Acceptance, reads: readonly Read[]): Violation[] {
  const known = [
    { endedAtMs: accepted.endedAtMs, progress: 0, says: `${accepted.via} accepted it` },
    ...reads.map((read) => ({
      endedAtMs: read.endedAtMs,
      progress: progressOf(read.run),
      says: describeRead(read),
    })),
  ].sort((left, right) => left.endedAtMs - right.endedAtMs);
  let next = 0;
  let most = { progress: -1, says: '', endedAtMs: 0 };
  for (const read of reads.toSorted((left, right) => left.beganAtMs - right.beganAtMs)) {
    for (; next < known.length; next++) {
      const before = known[next];
      if (before === undefined || before.endedAtMs >= read.beganAtMs) break;
      if (before.progress > most.progress) most = before;
    }
    if (progressOf(read.run) >= most.progress) continue;
    const later = `asked ${Math.round(read.beganAtMs - most.endedAtMs)} ms later`;
    const detail = `${accepted.runId}: ${most.says}; ${later}, ${describeRead(read)}`;
    return [new Violation('reads go forward', detail)];
  }
  return [];
}

const describeRead = ({ via, run }: Read): string =>
  `${via} said ${run === null ? 'that there is no such run' : `${run.state}, attempt ${run.attempts}`}`;

function results(reads: readonly Read[]): Violation[] {
  const outcomes = new Set(reads.map(({ run }) => run?.outcome).filter((outcome) => outcome != null));
  const [first] = reads;
  if (first === undefined || outcomes.size <= 1) return [];
  return [new Violation('one result a run', `${first.runId}: ${[...outcomes].join(' and ')}`)];
}

/** Checks that the last read of the run shows success. That read happens well after the faults have ended. */
function ending({ runId }: Acceptance, reads: readonly Read[]): Violation[] {
  const last = reads.toSorted((left, right) => left.beganAtMs - right.beganAtMs).at(-1);
  if (last === undefined)
    return [new Violation('accepted is kept', `${runId}: nobody could be asked for it`)];
  if (last.run === null) return [new Violation('accepted is kept', `${runId}: it is gone`)];
  if (last.run.state === 'succeeded') return [];
  return [new Violation('every run ends well', `${runId}: ${last.run.state} ${last.run.outcome ?? ''}`)];
}
