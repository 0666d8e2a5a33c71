/** Resolves the input files of a run: uploads at submission, and the outputs of parent runs at dispatch. Pure. */
import { dirname } from 'node:path';
import { isValid } from '../../../protocols/schema/check.ts';
import {
  type BlobRef,
  MAX_STAGED_FILES,
  type RunFile,
  type RunInput,
  RunPath,
} from '../../../protocols/schema/files.ts';
import { type Answer, fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { isTerminal, outputFiles } from '../../../protocols/schema/run.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';

type ParentOutput = Exclude<RunInput, RunFile>;
export type InputRequest = Omit<RunFile, 'size'> | ParentOutput;

/** Whether `path` is `parent` or lies inside it. */
export const isBelow = (path: string, parent: string): boolean =>
  path === parent || path.startsWith(`${parent}/`);

/**
 * Finds the upload that an input refers to. A hash alone grants no access: the tenant must have uploaded that content.
 */
export function findUpload(
  stateStore: Pick<StateStore, 'files' | 'tasks'>,
  tenant: string,
  sha256: string,
): Answer<BlobRef> {
  const file =
    stateStore.files.get({ tenant, sha256 }) ??
    stateStore
      .tasks()
      .flatMap((task) => (tenantOf(task) === tenant ? [task, task.deployment?.built?.source ?? task] : []))
      .find((code) => code.sha256 === sha256);
  if (file !== undefined) return succeed({ sha256, size: file.size });
  const message = `${tenant} has no uploaded file ${sha256}; uploads expire after 24 hours, so upload it again`;
  return fail({ code: 'NOT_FOUND', message });
}

/**
 * Resolves the input files of a submitted run.
 * @param parents the runs that the submitted run waits for
 */
export function admitInputs(
  stateStore: Pick<StateStore, 'files' | 'tasks' | 'run'>,
  tenant: string,
  requested: readonly InputRequest[],
  parents: readonly string[],
): Answer<readonly RunInput[]> {
  const clash = findClash(requested.map(({ name }) => name));
  if (clash !== null)
    return fail({ code: 'BAD_REQUEST', message: `several inputs use the path ${clash}: rename one` });
  const inputs: RunInput[] = [];
  for (const input of requested) {
    const found =
      'sha256' in input
        ? findUpload(stateStore, tenant, input.sha256)
        : checkParent(stateStore, tenant, input, parents);
    if (!found.ok) return found;
    inputs.push({ ...found.value, name: input.name });
  }
  return succeed(inputs);
}

function checkParent(
  stateStore: Pick<StateStore, 'run'>,
  tenant: string,
  input: ParentOutput,
  parents: readonly string[],
): Answer<ParentOutput> {
  const { runId, output } = input;
  const parent = stateStore.run(runId);
  if (parent === undefined || tenantOf(parent.spec) !== tenant)
    return fail({
      code: 'NOT_FOUND',
      message: `${tenant} has no run ${runId} to take the input ${input.name} from`,
    });
  if (isTerminal(parent)) {
    const staged = stageInputs(stateStore, [input]);
    return staged.ok ? succeed(input) : fail({ code: 'NOT_FOUND', message: staged.error });
  }
  if (!parents.includes(runId))
    return fail({
      code: 'CONFLICT',
      message: `run ${runId} has not finished: wait for it, or submit this run after it`,
    });
  const { outputs = [] } = parent.spec;
  if (output === null || outputs.some((path) => isBelow(output, path) || isBelow(path, output)))
    return succeed(input);
  const message = `run ${runId} does not declare the output ${output}; it declares: ${outputs.join(', ') || 'none'}`;
  return fail({ code: 'BAD_REQUEST', message });
}

/** The files to put into the working directory, or why an input is not available. */
export function stageInputs(
  stateStore: Pick<StateStore, 'run'>,
  inputs: readonly RunInput[],
): Outcome<readonly RunFile[], string> {
  const files: RunFile[] = [];
  for (const input of inputs) {
    const found = 'sha256' in input ? succeed([input]) : outputsOf(stateStore, input);
    if (!found.ok) return fail(`the input ${input.name} is not available: ${found.error}`);
    if (files.push(...found.value) > MAX_STAGED_FILES)
      return fail(`the inputs have more than ${MAX_STAGED_FILES} files: pack them into archives`);
  }
  const tooLong = files.find(({ name }): boolean => !isValid(RunPath, name));
  return tooLong === undefined
    ? succeed(files)
    : fail(`the input path ${tooLong.name} is too long: use a shorter name`);
}

function outputsOf(
  stateStore: Pick<StateStore, 'run'>,
  { name, runId, output }: ParentOutput,
): Outcome<readonly RunFile[], string> {
  const parent = stateStore.run(runId);
  if (parent === undefined) return fail(`run ${runId} has expired`);
  if (!isTerminal(parent)) return fail(`run ${runId} has not finished`);
  if (parent.filesDeleted) return fail(`the outputs of run ${runId} were deleted`);
  const all = outputFiles(parent);
  if (output === null) return succeed(all.map((file) => ({ ...file, name: `${name}/${file.name}` })));
  const selected = all.filter((file) => isBelow(file.name, output));
  if (selected.length === 0) return fail(`run ${runId} produced no ${output}`);
  return succeed(selected.map((file) => ({ ...file, name: name + file.name.slice(output.length) })));
}

/** Finds a path that occurs twice, or that is a parent directory of another path. Returns null if there is none. */
function findClash(paths: readonly string[]): string | null {
  const seen = new Set<string>();
  for (const path of paths.toSorted((a, b) => a.length - b.length)) {
    for (let prefix = path; prefix !== '.'; prefix = dirname(prefix)) if (seen.has(prefix)) return prefix;
    seen.add(path);
  }
  return null;
}
