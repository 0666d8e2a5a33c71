/**
 * Keeps the problems of applications that take a search to find: failing calls, runs and schedules, overdue work, and
 * domains without a site. Silence cures nothing, so a problem lasts until its subject has worked again, or is deleted.
 */

import {
  codesOf,
  functionNameIn,
  keyOfProblem,
  MAX_LISTED_PROBLEMS,
  ofFunction,
  type Problem,
  type Subject,
} from '../../../protocols/schema/problem.ts';
import type { ProblemCode } from '../../../protocols/schema/problem-codes.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import { type QualifiedName, tenantOf } from '../../../protocols/schema/tenant.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import { type Cancel, type Clock, certainMs } from '../../base/lib/ports.ts';
import { servingIds } from '../../cluster/state/serving.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { failedEventCounts } from '../../cluster/store/history/failed-events.ts';
import type { ClusterState } from '../cluster/feature-level.ts';
import type { SchedulingLoop } from '../runs/scheduling-loop.ts';
import { scheduleIdOf } from '../scheduler/demand.ts';
import { type AskOutcomes, type Finding, findFailingCalls, nameOf, UNPROVEN } from './calls.ts';
import { findLoops, findOverdue, hasOutcome, ofRuns, ofSchedule, type Present } from './runs.ts';
import { findLostSites } from './sites.ts';
import { findUntrusted } from './trusted-code.ts';

export interface ProblemFinderDependencies extends ClusterState {
  readonly stateStore: StateStore;
  readonly askOutcomes: AskOutcomes;
  readonly scheduler: Pick<SchedulingLoop, 'waitOf'>;
  readonly clock: Clock;
}

const CONTINUED: readonly ProblemCode[] = [
  'calls-failing',
  'events-failing',
  'runs-failing',
  'schedule-failing',
];

export class ProblemFinder {
  readonly #deps: ProblemFinderDependencies;
  #found: readonly Problem[] = [];
  #stop: Cancel | null = null;
  #running: Promise<void> | null = null;
  #next: Promise<void> | null = null;

  constructor(dependencies: ProblemFinderDependencies) {
    this.#deps = dependencies;
  }

  /** A new master continues the problems that an earlier one has reported. */
  start(): void {
    const { stateStore } = this.#deps;
    const open = stateStore.webhooks.forNotifications().flatMap(({ reported = [], lastSentAtMs }) =>
      reported.flatMap((each) => {
        const { subject } = each;
        const functionName = this.#functionOf(subject);
        if (functionName === undefined) return [];
        const codes = codesOf(each).filter((code) => CONTINUED.includes(code));
        return codes.map((code) => ({
          code,
          subject,
          functionName,
          failedAtMs: lastSentAtMs ?? 0,
          ...UNPROVEN,
        }));
      }),
    );
    this.#found = [...new Map(open.map((problem) => [keyOfProblem(problem), problem])).values()];
    // The next owner of a name must not inherit a problem.
    this.#stop = stateStore.onApplied(({ type }) => {
      if (type.endsWith('-delete')) this.#found = this.#found.filter(({ subject }) => this.#exists(subject));
    });
  }

  stop(): void {
    this.#stop?.();
  }

  /** As of the last search. */
  get found(): readonly Problem[] {
    return this.#found;
  }

  /** Resolves after a search that began after the call. Callers share searches, and one runs at a time. */
  search(): Promise<void> {
    const begin = (): Promise<void> => {
      this.#next = null;
      this.#running = this.#search().finally(() => {
        this.#running = null;
      });
      return this.#running;
    };
    if (this.#next !== null || this.#running === null) return this.#next ?? begin();
    this.#next = this.#running.then(begin, begin);
    return this.#next;
  }

  async #search(): Promise<void> {
    const { stateStore, askOutcomes, scheduler, clock } = this.#deps;
    const openOf = (code: ProblemCode): Problem[] => this.#found.filter((each) => each.code === code);
    const ofCalls = await findFailingCalls(openOf('calls-failing'), stateStore, askOutcomes);
    const found = ofCalls.filter(({ subject }) => this.#exists(subject));

    // The runs of a problem may have moved to the archive.
    const open = new Map(this.#found.map((problem) => [keyOfProblem(problem), problem]));
    const add = (finding: Finding, of: Pick<Problem, 'code' | 'subject'>): void => {
      const problem = finding === null ? open.get(keyOfProblem(of)) : finding;
      if (problem !== undefined) found.push(problem);
    };
    const finished = [...stateStore.finishedRuns()].filter(hasOutcome);
    const bySchedule = Map.groupBy(finished, ({ spec }) => scheduleIdOf(spec));
    const active = [...stateStore.activeRuns()];
    const activeBySchedule = Map.groupBy(active, ({ spec }) => scheduleIdOf(spec));
    let reasons = 0;
    const present: Present = {
      nowMs: certainMs(clock),
      // Each reason takes a pass over the queue.
      reasonOf: (run) => (reasons++ < MAX_LISTED_PROBLEMS && scheduler.waitOf(run)?.why) || 'it is queued',
    };
    for (const state of stateStore.schedules.all()) {
      const { id, name } = state.schedule;
      const subject = { kind: 'schedule', tenant: tenantOf(state.schedule), name } as const;
      const finding = ofSchedule(state, bySchedule.get(id) ?? [], activeBySchedule.get(id) ?? [], present);
      add(finding, { code: 'schedule-failing', subject });
    }

    const unscheduled = (bySchedule.get(null) ?? []).filter(({ spec }) => spec.purpose === 'run');
    const withDeadLetters = new Set(Array.from(failedEventCounts(stateStore), functionKey));
    for (const code of ['events-failing', 'runs-failing'] as const) {
      const isEvent = code === 'events-failing';
      const own = unscheduled.filter(({ spec }) => isEvent === (spec.asyncEvent !== undefined));
      for (const [task, runs] of this.#byFunction(own, openOf(code).map(nameOf)))
        if (!isEvent || withDeadLetters.has(functionKey(task)))
          add(ofRuns(code, task, runs), ofFunction(code, task, ''));
    }

    found.push(...findOverdue(active, (id) => stateStore.task(id), present));
    found.push(...findLoops([...active, ...finished], () => stateStore.tasks(), present.nowMs));
    found.push(...findLostSites(stateStore), ...findUntrusted(this.#deps));
    this.#found = found;
  }

  /** Groups the runs of serving versions by the newest version, for the functions that have a failure or a problem. */
  *#byFunction(runs: readonly Run[], open: readonly QualifiedName[]) {
    const { stateStore } = this.#deps;
    const failing = runs
      .flatMap(({ state, spec }) => (state === 'succeeded' ? [] : (stateStore.task(spec.taskId) ?? [])))
      .map((task) => ({ tenant: tenantOf(task), name: task.name }));
    const byTask = Map.groupBy(runs, ({ spec }) => spec.taskId);
    for (const each of new Map([...open, ...failing].map((named) => [functionKey(named), named])).values()) {
      const newest = stateStore.taskNamed(each.name, each.tenant);
      const own = servingIds(stateStore, each).flatMap((id) => byTask.get(id) ?? []);
      if (newest) yield [newest, own.sort((a, b) => (a.finishedAtMs ?? 0) - (b.finishedAtMs ?? 0))] as const;
    }
  }

  /** Undefined if the function or schedule does not exist. */
  #functionOf({ kind, tenant, name }: Subject): string | undefined {
    const { stateStore } = this.#deps;
    if (tenant === null || name === null) return undefined;
    if (kind === 'function') return stateStore.taskNamed(name, tenant)?.name;
    const state = stateStore.schedules.named(name, tenant);
    return state && functionNameIn(state.schedule.functionName);
  }

  #exists(subject: Subject): boolean {
    const { domains, routeSets } = this.#deps.stateStore;
    const { tenant, name } = nameOf({ subject });
    if (subject.kind === 'domain') return domains.named(name)?.tenant === tenant;
    return (
      (subject.kind === 'routes' ? routeSets.named({ tenant, name }) : this.#functionOf(subject)) !==
      undefined
    );
  }
}
