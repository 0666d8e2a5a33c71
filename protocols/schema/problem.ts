/** The problems that webhooks report, and what each webhook has been told. Needs the feature `notifications`. */
import Type from 'typebox';
import { listOf, nullable, oneOf, sentence, type Value } from './fields.ts';
import { TenantName } from './tenant.ts';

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
  ]),
  /** Null for what belongs to the whole cluster. */
  tenant: nullable(TenantName),
  /** Null if the problem is about all objects of the kind. */
  name: nullable(sentence({ maxLength: 255 })),
});
export type Subject = Value<typeof Subject>;

export const keyOfSubject = ({ kind, tenant, name }: Subject): string => JSON.stringify([kind, tenant, name]);

export const MAX_CAUSES = 16;
export const MAX_CAUSE_LENGTH = 48;
/** The most subjects whose problems one webhook follows at a time. */
export const MAX_REPORTED_PROBLEMS = 1_000;

export const ReportedProblem = Type.Object({
  subject: Subject,
  causes: listOf(sentence({ maxLength: MAX_CAUSE_LENGTH }), MAX_CAUSES),
});
export type ReportedProblem = Value<typeof ReportedProblem>;

export interface Problem {
  readonly subject: Subject;
  /** Tells the problems of one subject apart. Unlike the message, it stays the same while the problem lasts. */
  readonly cause: string;
  readonly message: string;
  /** The function that the subject is, or belongs to. */
  readonly functionName?: string;
  /** For how long the problem is still found after its cause has gone. */
  readonly lingersMs?: number;
}

export interface Findings {
  readonly problems: readonly Problem[];
  /** The subjects of which nothing is known now, such as a function without calls. Their problems do not end. */
  readonly undecided: readonly Subject[];
}
