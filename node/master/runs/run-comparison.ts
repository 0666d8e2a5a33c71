/** Compares a repeated request with the run that its idempotency key already created. Pure. */
import { isDeepStrictEqual } from 'node:util';
import { DEFAULT_MAX_SLOWDOWN } from '../../../predictor/choose-ways.ts';
import { type Answer, conflict, succeed } from '../../../protocols/schema/outcome.ts';
import type { Run, RunSpec } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { hasParameters, hasSecrets } from '../../cluster/state/inputs.ts';
import { type CallRequest, outputsOf } from '../inputs/function-call.ts';
import { sizeCall } from '../inputs/input-size.ts';
import type { RunRequest } from '../requests.ts';
import { slowdownLimit } from '../sizing/guarantee-needs.ts';

export function sameOrConflict(run: Run, changed: Compare): Answer<Run> {
  const { spec } = run;
  const what = changed(spec);
  if (what === null) return succeed(run);
  return conflict(
    `the Idempotency-Key already created run ${spec.id} from a different request (${what} differs); use a new key`,
  );
}

/** Returns the first request field that differs from the run, or null if none does. */
export type Compare = (spec: RunSpec) => string | null;

export const firstDifference = (same: Readonly<Record<string, boolean>>): string | null =>
  Object.entries(same).find(([, isSame]) => !isSame)?.[0] ?? null;

/**
 * Compares a repeated request's input with that of the existing run.
 * @param task the version that the run used; undefined if the version and its settings were deleted
 */
export function comparedInput(
  spec: RunSpec,
  task: Task | undefined,
  request: CallRequest & Pick<RunRequest, 'secrets' | 'maxSlowdown'>,
): Readonly<Record<string, boolean>> {
  const { inputSize = null, parameters = null, inputs = [], secrets } = request;
  const sized = sizeCall(task ?? {}, { inputSize, parameters, files: null });
  const call = sized.ok ? sized.value : null;
  const stored = (spec.inputs ?? []).map((input) =>
    'sha256' in input ? { name: input.name, sha256: input.sha256 } : input,
  );
  return {
    input_size: call !== null && (call.sizeGuess !== undefined || call.inputSize === spec.inputSize),
    parameters: hasParameters(spec, parameters) || (call !== null && hasParameters(spec, call.parameters)),
    inputs: isDeepStrictEqual(stored, inputs),
    outputs: task === undefined || isDeepStrictEqual(spec.outputs ?? [], outputsOf(task, request)),
    secrets: hasSecrets(spec, secrets),
    // A run without a prediction does not record its slowdown target, and a deleted task's default is unknown.
    max_slowdown:
      spec.choice === null ||
      (task === undefined && request.maxSlowdown === null) ||
      spec.choice.maxSlowdown === (slowdownLimit(task ?? {}, request) ?? DEFAULT_MAX_SLOWDOWN),
  };
}
