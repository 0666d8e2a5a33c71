/** Determines the input size of a run, on which the run's cache prediction depends. Pure. */
import type { RunFile } from '../../../protocols/schema/files.ts';
import { type Answer, badRequest, succeed } from '../../../protocols/schema/outcome.ts';
import type { RunSpec } from '../../../protocols/schema/run.ts';
import type { Profile } from '../../../protocols/schema/task.ts';
import { memberSpans } from '../../base/lib/json-source.ts';
import { DEFAULT_FIELD, FILE_PREFIX, type SizedTask, sizeOf } from '../../code/runtimes/event-size.ts';
import { readField, setField } from './event-fields.ts';
import { isBelow } from './run-inputs.ts';
import { inputSizeOf } from './submission.ts';

export type SizedCall = Pick<RunSpec, 'inputSize' | 'parameters' | 'sizeGuess'>;

export interface Call {
  /** The size that the request states outside the event. */
  readonly inputSize: number | null;
  readonly parameters: string | null;
  /** The input files; null if a parent run has not produced them yet. */
  readonly files: readonly RunFile[] | null;
  /** Whether the function was benchmarked at a size above 0. */
  readonly hasOtherSizes?: boolean;
  /** Whether the function was benchmarked from an event alone. */
  readonly hasUnsizedProfile?: boolean;
}

/** The event's `input_size` field; null if the field is missing or is not a valid size. */
const statedSize = (event: string | null): number | null =>
  readField(event, DEFAULT_FIELD) === null ? null : inputSizeOf(event);

/**
 * Determines a call's input size. The size comes from the function's `sizeFrom` source, else from the request, else it
 * is a guess. A stated size is written into an event that lacks the source field, so that the function works on the
 * size that the prediction used.
 */
export function sizeCall(task: SizedTask, call: Call): Answer<SizedCall> {
  const { parameters } = call;
  const source = task.settings?.sizeFrom;
  const inEvent = statedSize(parameters);
  // A handler's caller defines the event, so its input_size field may be anything, such as [224, 224].
  const isHandler = task.deployment?.handler != null;
  if (!isHandler && inputSizeOf(parameters) === null)
    return badRequest(
      `parameters.input_size must be a whole number from 0 to ${Number.MAX_SAFE_INTEGER}; leave it out to use the size of the parameters in bytes`,
    );
  const measured = source === undefined ? succeed(null) : measure(source, call);
  if (!measured.ok) return measured;
  const stated = isHandler && measured.value !== null ? null : inEvent;
  const sizes = [...new Set([measured.value, call.inputSize, stated].filter((size) => size !== null))];
  const [inputSize] = sizes;
  if (sizes.length > 1)
    return badRequest(
      `the input size and ${source ?? DEFAULT_FIELD} disagree (${sizes.join(' and ')}): give only one`,
    );
  if (inputSize === undefined) return succeed(guess(task, call, Buffer.byteLength(parameters ?? '')));
  const field = source ?? (task.deployment?.handler && parameters === null ? DEFAULT_FIELD : null);
  if (measured.value !== null || field === null || field.startsWith(FILE_PREFIX))
    return succeed({ inputSize, parameters });
  const event = setField(parameters ?? '{}', field, inputSize);
  if (event === null)
    return badRequest(`the event must be a JSON object that can hold the size field ${field}`);
  return succeed({ inputSize, parameters: event });
}

/** Whether this is a handler call for which neither the settings, the request nor the event give a size. */
export const isUnsized = (task: SizedTask, call: Pick<Call, 'inputSize' | 'parameters'>): boolean =>
  task.deployment?.handler != null &&
  task.settings?.sizeFrom === undefined &&
  call.inputSize === null &&
  statedSize(call.parameters) === null;

type SizedProfile = Pick<Profile, 'inputSize' | 'unsized'>;

/**
 * The size at which the cache need of a direct call is predicted; null if the need is unknown.
 * @param sampled the result of `sampleSize`
 */
export function predictedSize(profiles: readonly SizedProfile[], sampled: number | null): number | null {
  if (profiles.some(({ unsized }) => unsized)) return profilesFor(profiles, sampled ?? 0).inputSize;
  // If the handler has profiles at other sizes, an empty event means the handler's own default size, which is unknown.
  return sampled === 0 && profiles.some(({ inputSize }) => inputSize > 0) ? null : sampled;
}

/**
 * The profiles that predict a call, and the size at which to read them. An unsized profile (one measured without an
 * input size) is stored at size 0 but describes a typical call, so nothing may be extrapolated from that profile.
 */
export function profilesFor<P extends SizedProfile>(
  profiles: readonly P[],
  inputSize: number,
): { readonly profiles: readonly P[]; readonly inputSize: number } {
  if (!profiles.some(({ unsized }) => unsized)) return { profiles, inputSize };
  const sized = profiles.filter(({ unsized }) => !unsized);
  return inputSize === 0 || sized.length === 0
    ? { profiles: profiles.filter(({ unsized }) => unsized), inputSize: 0 }
    : { profiles: sized, inputSize };
}

/** Returns the call changed to another input size; null unless a number in the call controls the size. */
export function resizeCall(task: SizedTask, { parameters }: SizedCall, inputSize: number): SizedCall | null {
  const { sizeFrom = DEFAULT_FIELD, args = '{size}' } = task.settings ?? {};
  if (parameters === null)
    return sizeFrom === DEFAULT_FIELD && args.includes('{size}') ? { inputSize, parameters } : null;
  if (!/^\d+$/.test(readField(parameters, sizeFrom) ?? '')) return null;
  return { inputSize, parameters: setField(parameters, sizeFrom, inputSize) };
}

/** Reads the size from a file or an event field. The value is null if the call lacks that file or field. */
function measure(source: string, { parameters, files }: Call): Answer<number | null> {
  const path = source.startsWith(FILE_PREFIX) ? source.slice(FILE_PREFIX.length) : source;
  const json = readField(parameters, source);
  if (json === null) {
    const matching = (files ?? []).filter(({ name }) => isBelow(name, path));
    return succeed(matching.length === 0 ? null : matching.reduce((sum, { size }) => sum + size, 0));
  }
  const size = sizeOf(JSON.parse(json));
  if (size !== null || json === 'null') return succeed(size);
  return badRequest(
    `the event field ${source} gives the input size, so it must be a non-negative number, a string or an array, not ${json.slice(0, 40)}`,
  );
}

/**
 * Guesses the size of a call. A call has size 0 if a profile that was measured without a size describes the call. A
 * call without any input also has size 0, unless the handler has profiles at other sizes. Such a handler uses its own
 * default size.
 */
function guess({ settings, deployment }: SizedTask, call: Call, inputSize: number): SizedCall {
  const { parameters, files } = call;
  if (call.hasUnsizedProfile) return { inputSize: 0, parameters };
  const hasNoEvent = parameters === null || (deployment !== undefined && /^\s*\{\s*\}\s*$/.test(parameters));
  const hasSize = settings?.sizeFrom !== undefined || (deployment?.handler && call.hasOtherSizes);
  if (hasNoEvent && files?.length === 0 && !hasSize) return { inputSize: 0, parameters };
  return { inputSize, parameters, sizeGuess: { field: settings?.sizeFrom ?? suggestSource(call) } };
}

const SIZE_LIKE = /^n$|size|count|len|width|rows|num/i;
/** A suggested field name must be safe in a shell, because messages show it as part of a command. */
const SHELL_SAFE = /^\w[\w./-]{0,127}$/;

/** Parsing more of an event than this would stall the master. */
export const PARSED_CHARACTERS = 32 * 1024;
export const EXAMINED_FIELDS = 256;

/** Past the start of a large event, the size of an array or a string is estimated from the length of its JSON. */
function fieldsOf(event: string): Map<string, { readonly size: number | null; readonly isText: boolean }> {
  const spans = event.trimStart().startsWith('{') ? [...memberSpans(event).take(EXAMINED_FIELDS)] : [];
  return new Map(
    spans.map(({ name, start, end }) => {
      const isParsed = end <= PARSED_CHARACTERS || end - start <= PARSED_CHARACTERS / EXAMINED_FIELDS;
      const isText = event[start] === '"';
      const estimate = isText || event[start] === '[' ? end - start : null;
      return [name, { isText, size: isParsed ? sizeOf(JSON.parse(event.slice(start, end))) : estimate }];
    }),
  );
}

function suggestSource({ parameters, files }: Call): string | null {
  const candidates = [
    ...[...fieldsOf(parameters ?? 'null')].flatMap(([name, field]) => {
      const size = field.isText && !SIZE_LIKE.test(name) ? null : field.size;
      return size === null || name === 'array_index' || name === DEFAULT_FIELD ? [] : [{ name, size }];
    }),
    ...(files ?? []).map(({ name, size }) => ({ name: FILE_PREFIX + name, size })),
  ]
    .filter(({ name }) => SHELL_SAFE.test(name))
    .sort((a, b) => b.size - a.size);
  return (candidates.find(({ name }) => SIZE_LIKE.test(name)) ?? candidates[0])?.name ?? null;
}

/**
 * Returns advice on how to give a call an input size.
 * @param sizeFrom the function's `sizeFrom` setting, if any
 */
export function adviseSize(field: string | null, sizeFrom: string | undefined): string {
  if (sizeFrom !== undefined)
    return `the function takes its size from ${sizeFrom}, which was not available: provide it, or set input_size`;
  return `deploy or upload the function with --size-from ${field ?? 'FIELD'}, or set input_size`;
}
