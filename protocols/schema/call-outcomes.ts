/** The recent successes and failures of a version's calls, by which the master finds outages. */
import Type from 'typebox';
import { listOf, moment, sentence, TaskId, type Value, whole } from './fields.ts';

export const KEPT_SAMPLES = 120;
export const MAX_OUTCOME_VERSIONS = 1024;
/** So many histories fit into one message. */
export const OUTCOMES_AT_ONCE = 64;
export const MAX_CRASH_LOOPS = 100;
export const MAX_FAILURE_LENGTH = 300;

/** The status in metrics for a client that disconnected before its response began, as in nginx. */
export const CLIENT_CLOSED = 499;

/** Whether any client can cause the status. Servers answer 501 and 505 to methods and protocols that they lack. */
export const isStrangersStatus = (status: number): boolean =>
  status < 500 || status === 501 || status === 505;

/** The calls of one interval. An interval without calls has no sample, so silence changes nothing. */
export const Sample = Type.Object({
  atMs: moment(),
  calls: whole(),
  failures: whole(),
  /** The failures that a stranger may have caused. */
  doubtful: whole(),
  /** The successes since the last failure. A status that any client can cause is neither. */
  streak: whole(),
  /** The master has seen the function recover in this interval, perhaps by calls through another node. */
  isEnd: Type.Optional(Type.Literal(true)),
});
export type Sample = Value<typeof Sample>;

export const VersionOutcomes = Type.Object({
  taskId: TaskId,
  samples: listOf(Sample, KEPT_SAMPLES),
  /** The cause of the last failure. */
  cause: sentence({ maxLength: MAX_FAILURE_LENGTH }),
  /** How the version failed the check of its deploy. */
  unanswered: Type.Optional(
    Type.Object({ atMs: moment(), problem: sentence({ maxLength: MAX_FAILURE_LENGTH }) }),
  ),
});
export type VersionOutcomes = Value<typeof VersionOutcomes>;

export const OutcomeRequest = Type.Object({
  /** The versions whose samples are wanted. */
  taskIds: listOf(TaskId, OUTCOMES_AT_ONCE),
  recovered: listOf(Type.Object({ taskId: TaskId, atMs: moment() }), MAX_OUTCOME_VERSIONS),
});
export type OutcomeRequest = Value<typeof OutcomeRequest>;

/** An always-on version whose process keeps ending. It has a problem even without calls. */
const CrashLoop = Type.Object({ taskId: TaskId, reason: sentence({ maxLength: MAX_FAILURE_LENGTH }) });
export type CrashLoop = Value<typeof CrashLoop>;

export const NodeOutcomes = Type.Object({
  /** The versions with failures among their latest calls. Empty if the request names versions. */
  suspects: listOf(TaskId, MAX_OUTCOME_VERSIONS),
  versions: listOf(VersionOutcomes, OUTCOMES_AT_ONCE),
  crashLoops: Type.Optional(listOf(CrashLoop, MAX_CRASH_LOOPS)),
});
export type NodeOutcomes = Value<typeof NodeOutcomes>;
