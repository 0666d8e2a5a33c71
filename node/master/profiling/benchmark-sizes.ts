/**
 * Determines the calls that a benchmark measures. A profile is stored under its input size, so that size must not be a
 * guess. A handler without any size gets an unsized profile, which describes a typical call. Pure.
 */
import { type Answer, badRequest, succeed } from '../../../protocols/schema/outcome.ts';
import type { RunSpec } from '../../../protocols/schema/run.ts';
import type { Profile, Task } from '../../../protocols/schema/task.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { prepareCall } from '../inputs/function-call.ts';
import { adviseSize, isUnsized, resizeCall } from '../inputs/input-size.ts';
import type { BenchmarkRequest } from '../requests.ts';

export type SizedBenchmark = BenchmarkRequest &
  Pick<RunSpec, 'command' | 'inputSize' | 'parameters'> &
  Pick<Profile, 'unsized'>;

export function sizeBenchmark(
  stateStore: StateStore,
  task: Task,
  request: BenchmarkRequest,
): Answer<SizedBenchmark> {
  const call = prepareCall(stateStore, task, request);
  if (!call.ok) return call;
  const { command, inputSize, parameters, sizeGuess } = call.value;
  const timeLimitMs = request.timeLimitMs ?? task.settings?.timeLimitMs ?? null;
  const sized = { ...request, command, inputSize, parameters, timeLimitMs };
  // The benchmark's runs have input size 0. Pass an empty event, because without an event the handler would get a
  // generated event that contains this size.
  if (isUnsized(task, { inputSize: request.inputSize ?? null, parameters }))
    return succeed({ ...sized, inputSize: 0, parameters: parameters ?? '{}', unsized: true });
  if (sizeGuess === undefined) return succeed(sized);
  const advice = adviseSize(sizeGuess.field, task.settings?.sizeFrom);
  return badRequest(`the input size of this benchmark could only be guessed; ${advice}`);
}

/**
 * Returns the benchmark request at half its input size; null if changing a number would not halve the function's
 * input.
 */
export function halveRequest(task: Task, request: SizedBenchmark): SizedBenchmark | null {
  const { command, inputSize, inputs } = request;
  // If the command also contains the size, halving would give the program two sizes that disagree.
  const isNamed = command.split(/[^\w.]+/).includes(String(inputSize));
  const mayDescribeFiles = inputs !== undefined && task.settings?.sizeFrom === undefined;
  if (inputSize < 2 || isNamed || mayDescribeFiles) return null;
  const half = resizeCall(task, request, Math.floor(inputSize / 2));
  return half && { ...request, ...half };
}
