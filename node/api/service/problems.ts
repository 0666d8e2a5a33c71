/** Finds the problems that webhooks report, in the health of functions and in the warnings of `fsched status`. */

import {
  type Findings,
  MAX_CAUSE_LENGTH,
  type Problem,
  type Subject,
} from '../../../protocols/schema/problem.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import { parseOccurrenceKey } from '../../../protocols/schema/schedule.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { isWithin, tenantOf } from '../../../protocols/schema/tenant.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import type { Master } from '../../master/master.ts';
import { UNFINISHED } from '../../master/triggers/cron-runner.ts';
import type { ScheduleView } from '../../master/triggers/schedule-service.ts';
import { isBad } from '../health/run-state.ts';
import { examine, type SummaryContext } from '../rest/function-summaries.ts';
import { OVERLOADED, WARNING_MS } from './status/event-loop-monitor.ts';

/** The start of a warning, without the figures that change while it lasts. */
export const causeOf = (warning: string): string =>
  warning
    .replace(/\d[\d.,]*(?: ?(?:%|\p{L}+))?/gu, '#')
    .slice(0, MAX_CAUSE_LENGTH)
    .toWellFormed();

const problemOf = (subject: Subject, message: string): Problem => ({
  subject,
  cause: causeOf(message),
  message,
  ...(message.startsWith(OVERLOADED) && { lingersMs: WARNING_MS }),
});

async function ofFunctions(context: SummaryContext): Promise<Findings> {
  const newest = new Map<string, Task>(context.backend.tasks().map((task) => [functionKey(task), task]));
  const { functions } = await examine([...newest.values()], null, context);
  const found = functions.map(({ summary: { tenant, name, problems }, alarm }) => ({
    alarm,
    problem: {
      subject: { kind: 'function', tenant, name } as const,
      cause: 'failing',
      message: problems.join('; '),
      functionName: name,
    },
  }));
  return {
    problems: found.flatMap(({ alarm, problem }) => (alarm === 'raised' ? problem : [])),
    undecided: found.flatMap(({ alarm, problem }) => (alarm === 'unknown' ? problem.subject : [])),
  };
}

/** Returns the run of each schedule that was the last to succeed or fail, by the schedule's id. */
export function lastEndedRuns(finished: Iterable<Run>): ReadonlyMap<string, Run> {
  const last = new Map<string, Run>();
  for (const run of finished) {
    const scheduleId = parseOccurrenceKey(run.spec.idempotencyKey ?? '')?.scheduleId;
    if (scheduleId !== undefined && (run.state === 'succeeded' || isBad(run.state)))
      last.set(scheduleId, run);
  }
  return last;
}

/**
 * A failed run of a function is that function's problem.
 * @param ended see `lastEndedRuns`. The run that started last says nothing of a command that outlasts its period.
 */
export function ofSchedule({ schedule, paused, lastRun, lastSkipped }: ScheduleView, ended?: Run): Findings {
  const subject = { kind: 'schedule', tenant: tenantOf(schedule), name: schedule.name } as const;
  const functionName = schedule.functionName.replace(/@[\w-]+$/, '');
  const failing = (message: string): Findings => ({
    problems: [{ subject, cause: 'failing', message, functionName }],
    undecided: [],
  });
  if (paused) return { problems: [], undecided: [] };
  if (
    lastSkipped &&
    lastSkipped.dueAtMs > (lastRun?.dueAtMs ?? 0) &&
    !lastSkipped.reason.endsWith(UNFINISHED)
  )
    return failing(`its last time was skipped: ${lastSkipped.reason}`);
  if (schedule.argv === undefined || ended?.state === 'succeeded') return { problems: [], undecided: [] };
  if (ended === undefined) return { problems: [], undecided: [subject] };
  return failing(`its command ended as ${ended.state}; "fsched logs ${ended.spec.id}" shows its output`);
}

/** A warning about a tenant includes its sub-tenants, so it belongs to the innermost tenants that have it. */
export function ofTenants(
  kind: Subject['kind'],
  tenants: readonly string[],
  warningOf: (within?: string) => string | null,
): Problem[] {
  const warned = warningOf() === null ? [] : tenants.filter((tenant) => warningOf(tenant) !== null);
  return warned
    .filter((tenant) => !warned.some((other) => other !== tenant && isWithin(other, tenant)))
    .map((tenant) => problemOf({ kind, tenant, name: null }, warningOf(tenant) ?? ''));
}

/** @param covered the warnings that are reported under another subject, and that the master also has as its own */
export function ofNodes(
  names: readonly string[],
  reasons: readonly string[],
  covered: readonly string[],
): Problem[] {
  const known = new Set(covered.map(causeOf));
  return names.flatMap((name) =>
    reasons
      .filter((reason) => reason.startsWith(`${name} `))
      .map((reason) =>
        problemOf(
          { kind: 'node', tenant: null, name },
          reason.slice(name.length).replace(/^ (?:\(\S*\):? )?/, ''),
        ),
      )
      .filter(({ cause }) => !known.has(cause)),
  );
}

export async function findProblems(master: Master, context: SummaryContext): Promise<Findings> {
  const { backend } = context;
  const ended = lastEndedRuns(backend.finishedRuns());
  const parts = [
    await ofFunctions(context),
    ...backend.schedules().map((view) => ofSchedule(view, ended.get(view.schedule.id))),
    master.certificates.findings(),
  ];
  const tenants = backend.tenants().map(({ tenant }) => tenant.name);
  const sources = [
    ['trigger', master.triggers],
    ['trigger', master.sources],
    ['destination', master.asyncEvents.deliveries],
    ['alias', master.aliases],
  ] as const;
  const ofBackups = [master.backups.healthWarning ?? [], master.restores.healthWarning ?? []].flat();
  const ofWork = [...sources.map(([, source]) => source), master.budgets.workers].flatMap(
    (each) => each.healthWarning() ?? [],
  );
  const { members, health } = backend.cluster();
  return {
    problems: [
      ...parts.flatMap(({ problems }) => problems),
      ...sources.flatMap(([kind, source]) =>
        ofTenants(kind, tenants, (within) => source.healthWarning(within)),
      ),
      ...backend
        .volumeConditions()
        .flatMap(({ volume: { tenant, name }, warning }) =>
          warning ? problemOf({ kind: 'volume', tenant, name }, warning) : [],
        ),
      ...ofBackups.map((warning) => problemOf({ kind: 'backup', tenant: null, name: null }, warning)),
      ...ofNodes(
        members.map(({ member }) => member.name),
        health.reasons,
        [...ofBackups, ...ofWork, master.certificates.healthWarning ?? []].flat(),
      ),
    ],
    undecided: parts.flatMap(({ undecided }) => undecided),
  };
}
