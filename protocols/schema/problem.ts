/** Problems, their text, and what each webhook has been told of them. */
import Type from 'typebox';
import { listOf, name, nullable, oneOf, sentence, type Value } from './fields.ts';
import { isProblemCode, PROBLEMS, type ProblemCode } from './problem-codes.ts';
import { DEFAULT_TENANT, isWithin, type QualifiedName, TenantName } from './tenant.ts';
import { shortened } from './text.ts';

const MAX_SUBJECT_LENGTH = 255;

/** What has a problem. */
export const Subject = Type.Object({
  kind: oneOf([
    'function',
    'schedule',
    'volume',
    'trigger',
    'destination',
    'alias',
    'node',
    'backup',
    'certificate',
    'domain',
    'routes',
    'cluster',
  ]),
  tenant: nullable({ ...TenantName, description: 'Null for what belongs to the whole cluster.' }),
  name: nullable(
    sentence({ maxLength: MAX_SUBJECT_LENGTH, description: 'Null for the cluster and its backups.' }),
  ),
  id: Type.Optional(name(255, { description: 'The peer id of a node, because names of nodes can repeat.' })),
});
export type Subject = Value<typeof Subject>;

export const keyOfSubject = ({ kind, tenant, name, id }: Subject): string =>
  JSON.stringify([kind, tenant, name, id]);

export const keyOfProblem = ({
  code,
  subject,
}: {
  readonly code: string;
  readonly subject: Subject;
}): string => code + keyOfSubject(subject);

/** Shortens a name such as FUNCTION@ALIAS as the log would, so that a problem equals its stored form. */
export function withShortName(problem: Problem): Problem {
  const { subject } = problem;
  return {
    ...problem,
    subject: { ...subject, name: subject.name && shortened(subject.name, MAX_SUBJECT_LENGTH) },
  };
}

export const THE_CLUSTER: Subject = { kind: 'cluster', tenant: null, name: null };

export const MAX_CAUSES = 16;
/** The most subjects whose problems one webhook follows at a time. */
export const MAX_REPORTED_PROBLEMS = 1_000;
export const MAX_PROBLEM_LENGTH = 1024;
export const MAX_LISTED_PROBLEMS = 100;

/** A code as it is sent and stored. Other releases have other codes. */
export const AnyCode = sentence({
  maxLength: 48,
  description: 'The kind of problem. New codes may be added.',
});

export const ReportedProblem = Type.Object({ subject: Subject, causes: listOf(AnyCode, MAX_CAUSES) });
export type ReportedProblem = Value<typeof ReportedProblem>;

const FAILING: Partial<Record<Subject['kind'], ProblemCode>> = {
  function: 'calls-failing',
  schedule: 'schedule-failing',
  certificate: 'certificate-failing',
};

/** The stored cause of a start that the receiver may or may not have got. */
export const unsure = (code: ProblemCode): string => `${code}?`;

/** Releases up to 0.6.1 stored the cause `failing`, or the start of a text. */
export function codesOf({ subject, causes }: ReportedProblem): ProblemCode[] {
  const codeOf = (cause: string): ProblemCode =>
    isProblemCode(cause) ? cause : (cause === 'failing' && FAILING[subject.kind]) || 'other';
  return [...new Set(causes.map((cause) => codeOf(cause.replace(/\?$/, ''))))];
}

export const ListedProblem = Type.Object({
  code: AnyCode,
  ...Subject.properties,
  message: sentence({ description: 'The subject, the cause and the remedy. The wording can change.' }),
});

export interface Problem {
  readonly code: ProblemCode;
  readonly subject: Subject;
  /** The cause, and the remedy if there is one, as clauses for people. It may contain users' text. */
  readonly details: string;
  /** The function that the subject is, or belongs to. */
  readonly functionName?: string;
  /** The run that shows the cause. */
  readonly runId?: string;
  /** The address of a node. */
  readonly host?: string;
  /** Whether the function is `failing`, and not only `degraded`. */
  readonly isOutage?: boolean;
  /** The evidence is too thin to report the problem, and too thin to end it. */
  readonly isTentative?: boolean;
  /** It is tentative only because its failures are no longer on record. No call has succeeded since. */
  readonly isWithoutSuccess?: boolean;
  /** Only a success from this time on ends it. */
  readonly failedAtMs?: number;
}

export const ofFunction = (
  code: ProblemCode,
  { tenant = DEFAULT_TENANT, name }: { readonly tenant?: string; readonly name: string },
  details: string,
): Problem => ({ code, subject: { kind: 'function', tenant, name }, functionName: name, details });

/** Removes the version or alias from a reference. */
export const functionNameIn = (reference: string): string => reference.replace(/@[\w-]+$/, '');

/** Returns the problem of a RabbitMQ trigger or an event source, if it has an error. */
export function ofTrigger(
  { tenant, name, functionName }: QualifiedName & { readonly functionName: string },
  error: string | null | undefined,
): Problem[] {
  const subject = { kind: 'trigger', tenant, name } as const;
  const details = `it is disconnected or stalled: ${error}`;
  return error
    ? [{ code: 'trigger-stalled', subject, functionName: functionNameIn(functionName), details }]
    : [];
}

export const concerns = (tenant: string, { subject }: Problem): boolean =>
  subject.tenant !== null && isWithin(subject.tenant, tenant);

export const degradesCluster = ({ code, isTentative }: Problem): boolean =>
  !isTentative && ['node', 'cluster'].includes(PROBLEMS[code].level);

export function describeSubject({ kind, tenant, name }: Subject): string {
  const owner = tenant === null || tenant === DEFAULT_TENANT ? '' : ` of ${tenant}`;
  return `${kind}${name === null ? '' : ` ${name}`}${owner}`;
}

/** The details of these kinds name their subject. */
const SELF_NAMING: readonly Subject['kind'][] = ['volume', 'alias', 'backup', 'cluster'];

/** @param known the subject that the reader already has before them */
export function describeProblem(problem: Problem, known?: Subject['kind']): string {
  const { code, subject, details, host, runId, functionName = '' } = problem;
  const { kind, tenant, name } = subject;
  // The list of failed events matters more than one run's log, because they await a replay.
  const command =
    runId === undefined || code === 'events-failing' ? PROBLEMS[code].command : `logs ${runId} --stderr`;
  const label = kind === 'node' ? `${name} (${host})` : describeSubject(subject);
  const head = kind === known || SELF_NAMING.includes(kind) ? '' : `${label}: `;
  const flag = tenant === null || tenant === DEFAULT_TENANT ? '' : ` --tenant ${tenant}`;
  const word = /^[\w@.][\w@.-]*$/.test(functionName) ? functionName : 'NAME';
  const more = command ? `; "fsched ${command.replace('FUNCTION', word)}${flag}" shows more` : '';
  return shortened(head + details + more, MAX_PROBLEM_LENGTH);
}

/** Returns at most `max` texts. */
export function describeProblems(
  problems: readonly Problem[],
  max: number,
  known?: Subject['kind'],
): string[] {
  const shown = problems.length > max ? problems.slice(0, max - 1) : problems;
  const texts = shown.map((problem) => describeProblem(problem, known));
  return shown === problems ? texts : [...texts, `and ${problems.length - shown.length} more problems`];
}
