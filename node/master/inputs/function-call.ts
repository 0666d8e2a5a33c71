/** Applies the settings of a function to one call: at submission, and again at dispatch. Pure. */

import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import { MAX_PARAMETERS_BYTES } from '../../../protocols/schema/fields.ts';
import { lacksWebProcess } from '../../../protocols/schema/function.ts';
import { type Answer, fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { type RunSpec, runsBefore } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { onlyWorkers } from '../../calls/routing/resolver.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { secretNamesOf } from '../../cluster/state/stored-secrets.ts';
import { expandTemplate, parseTemplate } from './argument-template.ts';
import { sizeCall } from './input-size.ts';
import { admitInputs, type InputRequest, isBelow, stageInputs } from './run-inputs.ts';

export interface CallRequest extends Pick<RunSpec, 'outputs' | 'after'> {
  /** The command to run. If absent or null, the task's command is used. */
  readonly command?: string | null;
  /** If absent or null, the size is taken from the event or the input files. */
  readonly inputSize?: number | null;
  /** The event: valid JSON, as it was written. */
  readonly parameters?: string | null;
  readonly inputs?: readonly InputRequest[];
}

export type FunctionCall = Pick<
  RunSpec,
  'command' | 'inputSize' | 'parameters' | 'sizeGuess' | 'inputs' | 'outputs'
>;

/** Validates the call, so that a mistake is reported before a run exists. */
export function prepareCall(
  stateStore: Pick<StateStore, 'files' | 'tasks' | 'run' | 'profiles'>,
  task: Task,
  request: CallRequest,
  maxEventBytes = MAX_PARAMETERS_BYTES,
): Answer<FunctionCall> {
  const { inputSize = null, parameters = null } = request;
  if (parameters !== null && Buffer.byteLength(parameters) > maxEventBytes) {
    const message = `parameters are at most ${maxEventBytes / 1024} KiB as JSON; pass larger data as an input file`;
    return fail({ code: 'TOO_LARGE', message });
  }
  if (lacksWebProcess(task)) return fail(onlyWorkers(task));
  const command = commandOf(task, request.command ?? task.command);
  if (!command.ok) return fail({ code: 'UNPROCESSABLE', message: command.error });
  const inputs = admitInputs(stateStore, tenantOf(task), request.inputs ?? [], runsBefore(request.after));
  if (!inputs.ok) return inputs;
  const staged = stageInputs(stateStore, inputs.value);
  const profiles = stateStore.profiles(task.id);
  const sized = sizeCall(task, {
    inputSize,
    parameters,
    files: staged.ok ? staged.value : null,
    hasOtherSizes: profiles.some((profile) => profile.inputSize > 0),
    hasUnsizedProfile: profiles.some((profile) => profile.unsized),
  });
  if (!sized.ok) return sized;
  const outputs = outputsOf(task, request);
  const call = {
    command: command.value,
    ...sized.value,
    ...(inputs.value.length > 0 && { inputs: inputs.value }),
    ...(outputs.length > 0 && { outputs }),
  };
  const problem = whyInvalid(task, call, !staged.ok);
  return problem === null ? succeed(call) : fail({ code: 'BAD_REQUEST', message: problem });
}

/** Returns the command and outputs of a queued run for another version, or why that version would refuse the run. */
export function adaptCall(
  spec: RunSpec,
  from: Task,
  to: Task,
): Outcome<Pick<FunctionCall, 'command' | 'outputs'>, string> {
  if (lacksWebProcess(to)) return fail(onlyWorkers(to).message);
  if (from.deployment?.handler && !to.deployment?.handler) return fail(`${to.name} is now a plain program`);
  const command = commandOf(to, spec.command === from.command ? to.command : spec.command);
  if (!command.ok) return command;
  const declared = outputsOf(from, {});
  const outputs = outputsOf(to, { outputs: (spec.outputs ?? []).filter((path) => !declared.includes(path)) });
  const problem = whyInvalid(to, { ...spec, outputs }, true);
  return problem === null
    ? succeed({ command: command.value, ...(outputs.length > 0 && { outputs }) })
    : fail(problem);
}

/** The output paths of the function and of the request, except paths that lie inside another output path. */
export function outputsOf(
  { settings }: Pick<Task, 'settings'>,
  { outputs = [] }: CallRequest,
): readonly string[] {
  const template = settings?.args === undefined ? null : parseTemplate(settings.args);
  const all = [
    ...new Set([...(settings?.outputs ?? []), ...(template?.ok ? template.value.outputs : []), ...outputs]),
  ];
  return all.filter((path) => !all.some((other) => other !== path && isBelow(path, other)));
}

const startedFile = (task: Task): string => task.entry ?? task.fileName;

function whyInvalid(task: Task, call: FunctionCall, awaitsFiles: boolean): string | null {
  const file = startedFile(task);
  const replacing = call.inputs?.find(({ name }) => isBelow(file, name));
  if (replacing !== undefined)
    return `the input ${replacing.name} would replace the function's own file: rename the input`;
  const undeclared = whyUndeclared(task, call);
  if (undeclared !== null) return undeclared;
  // Drop the guessed size. If a parent run has yet to produce the input, the input's size is checked at dispatch.
  const { sizeGuess: _, ...unguessed } = call;
  const args = argumentsOf(task, awaitsFiles && task.settings?.sizeFrom !== undefined ? unguessed : call);
  return args.ok ? null : args.error;
}

/** Expands the function's argument template. The value is null if the function has no template. */
function argumentsOf(task: Task, call: FunctionCall): Outcome<readonly string[] | null, string> {
  const { args, sizeFrom = 'input_size' } = task.settings ?? {};
  if (args === undefined) return succeed(null);
  if (call.sizeGuess !== undefined && /(?<!\{)\{size\}/.test(args))
    return fail(`the function's arguments use {size}, but the input size is unknown: provide ${sizeFrom}`);
  return expandTemplate(args, task.deployment?.image ? null : startedFile(task), call);
}

/**
 * Returns an error message if the call uses an undeclared input or output path, or else null. With a free choice of
 * paths, a caller could plant a module that prints the function's secrets, or collect the secrets as an output.
 */
function whyUndeclared(task: Task, { inputs = [], outputs = [] }: FunctionCall): string | null {
  const hasSecrets = secretNamesOf(task).length > 0;
  const accepted = task.settings?.inputs ?? (hasSecrets ? [] : null);
  const input = inputs.find(({ name }) => accepted?.some((path) => isBelow(name, path)) === false);
  if (input !== undefined)
    return `${task.name} does not accept an input named ${input.name} (accepted: ${accepted?.join(', ') || 'none'}); declare it with --accept-input when deploying`;
  const output = hasSecrets ? outputs.find((path) => !outputsOf(task, {}).includes(path)) : undefined;
  return output === undefined
    ? null
    : `${task.name} has secrets, so the output ${output} must be declared when deploying`;
}

function commandOf(task: Task, asked: string | null): Outcome<string, string> {
  const { id, command, deployment } = task;
  if (asked === null)
    return fail(
      `no command is known for ${task.fileName}; upload it again with the field command, or with a #! line`,
    );
  if (asked === command) return succeed(asked);
  if (deployment?.handler && command !== null) {
    if (asked === deployment.handler.runtime) return succeed(command);
    return fail(`${task.name} is a handler, so its command cannot be changed: give ${command}`);
  }
  // A task with secrets runs only its own command, because another program could print the secrets.
  if (secretNamesOf(task).length === 0) return succeed(asked);
  return fail(
    `task ${id} has secrets, which are for its own command only (${command}): give that one, or upload the file again with another`,
  );
}

type FunctionFields = Pick<
  Dispatch,
  | 'inputSize'
  | 'deployment'
  | 'function'
  | 'qualifier'
  | 'args'
  | 'inputs'
  | 'outputs'
  | 'network'
  | 'identity'
  | 'callers'
  | 'graceMs'
  | 'healthPath'
  | 'volumes'
  | 'mayUseReplaced'
  | 'alwaysOn'
  | 'scaling'
  | 'reuseProcess'
  | 'build'
  | 'argv'
>;

/** The part of a dispatch that describes the function and its files, or why the run cannot start. */
export function dispatchFields(
  stateStore: Pick<StateStore, 'run' | 'versionsOf'>,
  task: Task,
  spec: RunSpec,
): Outcome<FunctionFields, string> {
  const { deployment, settings = {} } = task;
  const inputs = stageInputs(stateStore, spec.inputs ?? []);
  if (!inputs.ok) return inputs;
  const common = {
    ...(deployment !== undefined && { deployment }),
    ...(inputs.value.length > 0 && { inputs: inputs.value }),
    ...(spec.outputs !== undefined && { outputs: spec.outputs }),
  };
  if (spec.build !== undefined) return succeed({ ...common, inputSize: 0, build: spec.build });
  const { sizeGuess, ...unguessed } = spec;
  const late =
    sizeGuess && !spec.eventBlob
      ? sizeCall(task, { inputSize: null, parameters: spec.parameters, files: inputs.value })
      : null;
  const call = late?.ok ? { ...unguessed, ...late.value } : spec;
  const args = spec.argv === undefined ? argumentsOf(task, call) : succeed(null);
  if (!args.ok) return args;
  const numbered =
    deployment && (stateStore.versionsOf(task.name, tenantOf(task)).find(({ id }) => id === task.id) ?? task);
  return succeed({
    ...common,
    ...(numbered?.version !== undefined && { function: { name: task.name, version: numbered.version } }),
    ...(spec.qualifier !== undefined && { qualifier: spec.qualifier }),
    ...(spec.argv !== undefined && { argv: spec.argv }),
    inputSize: call.inputSize,
    ...(args.value !== null && { args: args.value }),
    ...(settings.network !== undefined && { network: settings.network }),
    ...(settings.calls?.length && { identity: { name: task.name, calls: settings.calls } }),
    ...(spec.callers !== undefined && { callers: spec.callers }),
    ...(settings.graceMs !== undefined && { graceMs: settings.graceMs }),
    ...(settings.healthPath !== undefined && { healthPath: settings.healthPath }),
    ...(settings.volumes !== undefined && { volumes: settings.volumes }),
    ...(spec.mayUseReplaced && { mayUseReplaced: true }),
    ...(settings.alwaysOn && { alwaysOn: true }),
    ...(settings.scaling !== undefined && { scaling: settings.scaling }),
    ...(deployment?.handler != null &&
      spec.purpose === 'run' &&
      spec.secrets.length === 0 && { reuseProcess: true }),
  });
}
