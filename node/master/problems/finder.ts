/**
 * Keeps the problems of applications that take a search to find: failing calls, runs and schedules, overdue work, and
 * domains without a site. Silence cures nothing, so a problem lasts until its subject has worked again, or is deleted.
 */

import {
  functionNameIn,
  keyOfSubject,
  ofFunction,
  type Problem,
  type Subject,
} from '../../../protocols/schema/problem.ts';
import type { ProblemCode } from '../../../protocols/schema/problem-codes.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import { type QualifiedName, tenantOf } from '../../../protocols/schema/tenant.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import { type Cancel, type Clock, certainMs } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { failedEventCounts } from '../../cluster/store/history/failed-events.ts';
import { hasSite } from '../functions/domain-targets.ts';
import type { SchedulingLoop } from '../runs/scheduling-loop.ts';
import { scheduleIdOf } from '../scheduler/demand.ts';
import { type AskOutcomes, type Finding, findFailingCalls, servingIds } from './calls.ts';
import { findOverdue, hasOutcome, ofRuns, ofSchedule } from './runs.ts';

export interface ProblemFinderDependencies {
  readonly stateStore: StateStore;
  readonly askOutcomes: AskOutcomes;
  readonly scheduler: Pick<SchedulingLoop, 'waitOf'>;
  readonly clock: Clock;
}

const CONTINUED = ['calls-failing', 'events-failing', 'runs-failing', 'schedule-failing'] as const;
const UNPROVEN = { details: 'it has failed, and nothing has succeeded since', isTentative: true };
const keyOf = ({ code, subject }: Pick<Problem, 'code' | 'subject'>): string => code + keyOfSubject(subject);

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
    const reported = stateStore.webhooks.forNotifications().flatMap((state) => state.reported ?? []);
    const open = reported.flatMap(({ subject, causes }) =>
      CONTINUED.filter((code) => causes.includes(code)).flatMap((code) => {
        const functionName = this.#functionOf(subject);
        return functionName === undefined ? [] : { code, subject, functionName, ...UNPROVEN };
      }),
    );
    this.#found = [...new Map(open.map((problem) => [keyOf(problem), problem])).values()];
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
    const openFunctions = (code: ProblemCode): QualifiedName[] =>
      this.#found.flatMap(({ subject: { tenant, name }, ...problem }) =>
        problem.code === code && tenant !== null && name !== null ? { tenant, name } : [],
      );
    const ofCalls = await findFailingCalls(openFunctions('calls-failing'), stateStore, askOutcomes);
    const found = [...ofCalls.values()].flatMap((finding) => (finding && this.#exists(finding.subject) ? finding : []));
    for (const each of openFunctions('calls-failing'))
      if (ofCalls.get(functionKey(each)) === null)
        found.push({ ...ofFunction('calls-failing', each, ''), ...UNPROVEN });

    // The runs of a problem may have moved to the archive.
    const open = new Map(this.#found.map((problem) => [keyOf(problem), problem]));
    const add = (finding: Finding, of: Pick<Problem, 'code' | 'subject'>): void => {
      const problem = finding === null ? open.get(keyOf(of)) : finding;
      if (problem !== undefined) found.push(problem);
    };
    const finished = [...stateStore.finishedRuns()].filter(hasOutcome);
    const bySchedule = Map.groupBy(finished, ({ spec }) => scheduleIdOf(spec));
    for (const state of stateStore.schedules.all()) {
      const { id, name } = state.schedule;
      const subject = { kind: 'schedule', tenant: tenantOf(state.schedule), name } as const;
      add(ofSchedule(state, bySchedule.get(id) ?? []), { code: 'schedule-failing', subject });
    }

    const unscheduled = (bySchedule.get(null) ?? []).filter(({ spec }) => spec.purpose === 'run');
    const withDeadLetters = new Set(Array.from(failedEventCounts(stateStore), functionKey));
    for (const code of ['events-failing', 'runs-failing'] as const) {
      const isEvent = code === 'events-failing';
      const own = unscheduled.filter(({ spec }) => isEvent === (spec.asyncEvent !== undefined));
      for (const [task, runs] of this.#byFunction(own, openFunctions(code)))
        if (!isEvent || withDeadLetters.has(functionKey(task)))
          add(ofRuns(code, task, runs), ofFunction(code, task, ''));
    }

    const reasonOf = (run: Run): string | undefined => scheduler.waitOf(run)?.why;
    found.push(
      ...findOverdue(stateStore.activeRuns(), certainMs(clock), (id) => stateStore.task(id), reasonOf),
    );
    for (const domain of stateStore.domains.all()) {
      if (hasSite(stateStore, domain)) continue;
      const { tenant, name, target } = domain;
      found.push({
        code: 'domain-without-site',
        subject: { kind: 'domain', tenant, name },
        details: `it answers 404, because ${target.name} was deleted or has no URL: deploy that with --url, or remove the domain`,
        ...(target.type === 'function' && { functionName: target.name, isOutage: true }),
      });
    }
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
    if (subject.kind !== 'domain') return this.#functionOf(subject) !== undefined;
    return this.#deps.stateStore.domains.named(subject.name ?? '')?.tenant === subject.tenant;
  }
}
