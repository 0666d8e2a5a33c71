/** The CPU times of direct calls, as the log carries them. */
import Type from 'typebox';
import { InputSize, listOf, TaskId, type Value } from './fields.ts';
import { RunTime } from './run.ts';

/** The most series of call times in one log entry. */
export const MAX_CALL_SERIES = 64;
export const MAX_CALL_TIMES = 8;

export const CallTimes = Type.Object({
  taskId: TaskId,
  inputSize: InputSize,
  times: listOf(RunTime, MAX_CALL_TIMES),
});
export type CallTimes = Value<typeof CallTimes>;
