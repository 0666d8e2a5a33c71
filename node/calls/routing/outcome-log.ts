/**
 * The latest successes and failures of the calls that entered at this node, by version. Unlike statistics they do not
 * expire, and failures outlast a restart, so that silence cures no function.
 */

import {
  isStrangersStatus,
  KEPT_SAMPLES,
  MAX_FAILURE_LENGTH,
  MAX_OUTCOME_VERSIONS,
  type NodeOutcomes,
  type OutcomeRequest,
  type Sample,
  VersionOutcomes,
} from '../../../protocols/schema/call-outcomes.ts';
import { isValid } from '../../../protocols/schema/check.ts';
import { listOf } from '../../../protocols/schema/fields.ts';
import { INTERVAL_MS } from '../../../protocols/schema/function-activity.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { shortened } from '../../../protocols/schema/text.ts';
import { memoized } from '../../base/lib/memoized.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { TenantLru } from '../../base/lib/tenant-shares.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { isBadSample, REPEATED } from './outage-rule.ts';
import { Scan } from './scans.ts';
import type { FinishedCall, Refusal } from './types.ts';

/** A version is a suspect while one of this many samples is bad. */
const SUSPECT_SAMPLES = 30;
/** The suspects share this many samples in the saved text, which bounds the time to write it. */
const SAVED_SAMPLES = SUSPECT_SAMPLES * MAX_OUTCOME_VERSIONS;

type Counts = { -readonly [Key in keyof Sample]: Sample[Key] };

interface Entry {
  readonly taskId: string;
  readonly samples: Counts[];
  cause: string;
  unanswered?: { readonly atMs: number; readonly problem: string };
}

const Saved = listOf(VersionOutcomes, MAX_OUTCOME_VERSIONS);

/** Returns the sample of a time. A step back of the clock drops the samples that now lie ahead. */
export function sampleAt(samples: Counts[], nowMs: number): Counts {
  const atMs = nowMs - (nowMs % INTERVAL_MS);
  const last = samples.at(-1);
  if (last?.atMs === atMs) return last;
  // The calls of the last interval may all have had a status that counts for nothing.
  if (last?.calls === 0 && last.failures === 0 && !last.isEnd) samples.pop();
  const sample = { atMs, calls: 0, failures: 0, doubtful: 0, streak: 0 };
  while ((samples.at(-1)?.atMs ?? 0) >= atMs && samples.length > 0) samples.pop();
  if (samples.push(sample) > KEPT_SAMPLES) samples.shift();
  return sample;
}

export function count(sample: Counts, calls: number, failures: number): void {
  sample.calls += calls;
  sample.failures += failures;
  sample.streak = failures > 0 ? 0 : sample.streak + calls;
}

function uncount(sample: Counts, calls: number, haveFailed: boolean): void {
  const known = Math.min(
    calls,
    haveFailed ? sample.failures - sample.doubtful : sample.calls - sample.failures,
  );
  sample.calls = Math.max(0, sample.calls - known);
  if (haveFailed) sample.failures -= known;
  else sample.streak = Math.max(0, sample.streak - known);
}

function isSuspect({ samples, unanswered }: Entry): boolean {
  const since = Math.max(
    samples.findLastIndex(({ isEnd }) => isEnd),
    0,
  );
  const open = samples.slice(since).slice(-SUSPECT_SAMPLES);
  return (
    unanswered !== undefined || open.some((each) => isBadSample(each) && !(each.isEnd && each.streak > 0))
  );
}

export class OutcomeLog {
  readonly #stateStore: Pick<StateStore, 'task'>;
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #entries = new TenantLru<string, Entry>(MAX_OUTCOME_VERSIONS);
  readonly #scanOf = memoized((_entry: Entry) => new Scan());

  constructor({ stateStore, clock }: { stateStore: Pick<StateStore, 'task'>; clock: Pick<Clock, 'nowMs'> }) {
    this.#stateStore = stateStore;
    this.#clock = clock;
  }

  recordCall({ task, answer, count: calls = 1 }: FinishedCall): void {
    const entry = this.#entryOf(task);
    const sample = sampleAt(entry.samples, this.#clock.nowMs());
    if (answer.ok && answer.value.type === 'value') {
      count(sample, calls, 0);
      return;
    }
    count(sample, calls, calls);
    // A flood of strangers' requests can use up a function's capacity for a moment.
    if (!answer.ok) sample.doubtful += calls;
    const error = answer.ok ? answer.value.error : undefined;
    const cause = answer.ok ? error && `${error.type}: ${error.message}` : answer.error.message;
    if (cause) entry.cause = shortened(cause, MAX_FAILURE_LENGTH);
  }

  /** Call this after `recordCall` for the same requests, whose outcome it corrects. */
  recordResponse(
    task: Task,
    { cause, outcome, isDoubtful, isVoid }: Refusal,
    status: number,
    requests: number,
  ): void {
    if (outcome === undefined && isStrangersStatus(status)) return;
    const entry = this.#entryOf(task);
    const isCounted = outcome === 'value' || outcome === 'error';
    const hasRoom = ({ calls, failures, doubtful }: Sample): boolean =>
      (outcome === 'error' ? failures - doubtful : calls - failures) > 0;
    const called = isCounted ? entry.samples.slice(-2).findLast(hasRoom) : undefined;
    const nowMs = this.#clock.nowMs();
    const scan = this.#scanOf(entry);
    // A site whose database is down still answers 404, so that neither proves a recovery nor dilutes the failures.
    const isNeutral = outcome === 'value' && isStrangersStatus(status);
    if (isNeutral) scan.add(requests, nowMs);
    if (isVoid || isNeutral || (isCounted && isDoubtful && scan.excuses(requests, nowMs)))
      return void (called && uncount(called, requests, outcome === 'error'));
    const sample = called ?? sampleAt(entry.samples, nowMs);
    if (outcome !== 'error') {
      count(sample, isCounted ? 0 : requests, requests);
      entry.cause = shortened(
        outcome === 'abandoned' ? cause : `HTTP ${status}, ${cause}`,
        MAX_FAILURE_LENGTH,
      );
    }
    if (isDoubtful || !isCounted) sample.doubtful = Math.min(sample.failures, sample.doubtful + requests);
  }

  /**
   * @param problem how the version failed the check of its deploy; null if it has answered
   * @param status that of a server's response. A handler is only loaded, which proves less than a call.
   */
  recordCheck(taskId: string, problem: string | null, status?: number | null): void {
    const task = this.#stateStore.task(taskId);
    if (task === undefined) return;
    const entry = this.#entryOf(task);
    const sample = sampleAt(entry.samples, this.#clock.nowMs());
    if (problem === null && status && status < 400) count(sample, 1, 0);
    if (problem === null) return void delete entry.unanswered;
    sample.streak = 0;
    entry.unanswered = { atMs: sample.atMs, problem: shortened(problem, MAX_FAILURE_LENGTH) };
  }

  /** A run that has succeeded is the first success of its version, unless the calls have shown otherwise. */
  recordRun(run: Run | undefined): void {
    const task =
      run?.state === 'succeeded' && run.spec.purpose === 'run' && this.#stateStore.task(run.spec.taskId);
    if (!task) return;
    const entry = this.#entryOf(task);
    const atMs = run.finishedAtMs ?? 0;
    // The log is applied again after a restart.
    if (atMs < (entry.samples.at(-1)?.atMs ?? 0)) return;
    delete entry.unanswered;
    const hasFew = sumOf(entry.samples, ({ calls }) => calls) < REPEATED;
    if (hasFew && entry.samples.every(({ streak }) => streak === 0))
      count(sampleAt(entry.samples, atMs), 1, 0);
  }

  unanswered(taskId: string): string | undefined {
    return this.#entries.peek(taskId)?.unanswered?.problem;
  }

  /** The versions that have not answered since their deploy. */
  get unansweredIds(): string[] {
    return this.#entries
      .values()
      .flatMap(({ taskId, unanswered }) => (unanswered === undefined ? [] : taskId));
  }

  answer({ taskIds, recovered }: OutcomeRequest): NodeOutcomes {
    for (const { taskId, atMs } of recovered) {
      const entry = this.#entries.peek(taskId);
      if (entry === undefined) continue;
      delete entry.unanswered;
      const at = entry.samples.findLastIndex((each) => each.atMs <= atMs);
      const known = entry.samples[at];
      if (known?.atMs === atMs) known.isEnd = true;
      else
        entry.samples.splice(at + 1, 0, { atMs, calls: 0, failures: 0, doubtful: 0, streak: 0, isEnd: true });
      entry.samples.splice(0, entry.samples.length - KEPT_SAMPLES);
    }
    return {
      suspects: taskIds.length > 0 ? [] : this.#suspects().map(({ taskId }) => taskId),
      versions: structuredClone(taskIds.flatMap((taskId) => this.#entries.peek(taskId) ?? [])),
    };
  }

  /** Returns the value for `load`, as JSON. */
  save(): string {
    const suspects = this.#suspects();
    const kept = SAVED_SAMPLES / suspects.length;
    return JSON.stringify(suspects.map((each) => ({ ...each, samples: each.samples.slice(-kept) })));
  }

  /** Call this before any call is recorded. A value that is not valid is ignored. */
  load(saved: unknown): void {
    // The state may not know the versions yet, and with them their tenants.
    for (const entry of isValid(Saved, saved) ? saved : [])
      this.#entries.set('', entry.taskId, { ...entry, samples: [...entry.samples] });
  }

  forget(taskId: string): void {
    this.#entries.delete(taskId);
  }

  #suspects(): Entry[] {
    return this.#entries.values().filter(isSuspect);
  }

  #entryOf(task: Task): Entry {
    const known = this.#entries.get(task.id);
    if (known !== undefined) return known;
    const entry = { taskId: task.id, samples: [], cause: '' };
    this.#entries.set(tenantOf(task), task.id, entry);
    return entry;
  }
}
