/** The earlier attempts of a run as JSON. */
import Type, { type Static } from 'typebox';
import { nullable } from '../../../../protocols/schema/fields.ts';
import { HandlerException } from '../../../../protocols/schema/function.ts';
import { EarlierAttempt } from '../../../../protocols/schema/run.ts';
import { jsonOf, timestamp } from '../json.ts';
import { integer, Timestamp, timestampOrNull } from './fields.ts';

export const AttemptJson = Type.Object({
  attempt: integer('Its output is at /runs/{run_id}/attempts/{attempt}/output.'),
  node: Type.String(),
  state: jsonOf(EarlierAttempt.properties.state),
  error: nullable(Type.String()),
  started_at: nullable(Timestamp),
  finished_at: Timestamp,
  exit_status: nullable(integer('Null if its node reported no result.')),
  signal: nullable(Type.String()),
  execution_seconds: nullable(Type.Number()),
  stdout_truncated: Type.Boolean(),
  stderr_truncated: Type.Boolean(),
  exception: Type.Optional(jsonOf(HandlerException)),
});

export const presentAttempt = ({
  result,
  startedAtMs,
  finishedAtMs,
  ...outcome
}: EarlierAttempt): Static<typeof AttemptJson> => ({
  ...outcome,
  started_at: timestampOrNull(startedAtMs),
  finished_at: timestamp(finishedAtMs),
  exit_status: result?.exitStatus ?? null,
  signal: result?.signal ?? null,
  execution_seconds: result && result.executionTimeNs / 1e9,
  stdout_truncated: result?.stdout.truncated ?? false,
  stderr_truncated: result?.stderr.truncated ?? false,
  ...(result?.exception && { exception: result.exception }),
});
