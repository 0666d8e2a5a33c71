/** Reads the input size from the event of a direct call, by the rules that `sizeCall` applies to runs. Pure. */
import { readNumber } from '../../../protocols/input/number.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { asBuffer } from '../../base/lib/bytes.ts';
import { countElements, memberSource } from '../../base/lib/json-source.ts';

export type SizedTask = Pick<Task, 'settings' | 'deployment'>;

export const FILE_PREFIX = 'input.';
export const DEFAULT_FIELD = 'input_size';
/** The field's name, and the escapes of its characters. */
const FIELD_MARKS = [DEFAULT_FIELD, '\\u005f', '\\u005F', '\\u006', '\\u007'].map((each) =>
  Buffer.from(each),
);
/** Larger events are examined only for a function with `sizeFrom`. */
const MAX_SAMPLE_BYTES = 256 * 1024;

/** The size that a value of `input_size` states; null if the value is invalid. */
export function statedSizeOf(given: unknown): number | null {
  const size = typeof given === 'string' && /^\d{1,16}$/.test(given) ? Number(given) : given;
  return typeof size === 'number' && Number.isSafeInteger(size) && size >= 0 ? size : null;
}

/** The size that a value of the `sizeFrom` field gives; null if it gives none. */
export function sizeOf(value: unknown): number | null {
  if (typeof value === 'string') {
    const number = readNumber(value);
    return number.ok && number.value >= 0 && number.value < 1e15 ? Math.round(number.value) : value.length;
  }
  if (Array.isArray(value)) return value.length;
  return typeof value === 'number' && value >= 0 && value <= Number.MAX_SAFE_INTEGER
    ? Math.round(value)
    : null;
}

/** Returns undefined for a container, because building one takes long. */
const scalarOf = (json: string): unknown => (/^[[{]/.test(json) ? undefined : JSON.parse(json));

/** A search for bytes is much faster than a scan of the JSON. */
const mayStateSize = (json: Buffer): boolean => FIELD_MARKS.some((each) => json.includes(each));

/** Whether the call can have an input size above 0. This check is cheap enough for every call. */
export const mayHaveSize = ({ settings }: SizedTask, event: Uint8Array): boolean =>
  settings?.sizeFrom !== undefined || (event.length <= MAX_SAMPLE_BYTES && mayStateSize(asBuffer(event)));

interface SizeRules {
  readonly source: string | undefined;
  readonly isHandler: boolean;
  readonly isDeployed: boolean;
}

/** The input size of a direct call; null if it would be a guess, or if a run with this event would be refused. */
export function sizeIn(event: Buffer, { source, isHandler, isDeployed }: SizeRules): number | null {
  const json = event.toString().trim();
  const given = json.startsWith('{') && mayStateSize(event) ? memberSource(json, DEFAULT_FIELD) : null;
  const stated = given === null ? null : statedSizeOf(scalarOf(given));
  if (!isHandler && given !== null && stated === null) return null;
  if (source === undefined) return isDeployed && /^\{\s*\}$/.test(json) ? 0 : stated;

  let field = json;
  for (const key of source.split('.')) {
    if (!field.startsWith('{')) return source.startsWith(FILE_PREFIX) ? stated : null;
    const member = memberSource(field, key);
    if (member === null) return stated;
    field = member;
  }
  if (field === 'null') return stated;
  const measured = field.startsWith('[') ? countElements(field) : sizeOf(scalarOf(field));
  return isHandler || stated === null || stated === measured ? measured : null;
}

export const rulesOf = ({ settings, deployment }: SizedTask): SizeRules => ({
  source: settings?.sizeFrom,
  isHandler: deployment?.handler != null,
  isDeployed: deployment !== undefined,
});

export const isExamined = ({ settings }: SizedTask, event: Uint8Array): boolean =>
  event.length <= MAX_SAMPLE_BYTES || settings?.sizeFrom !== undefined;

/** @param event valid JSON */
export const sampleSize = (task: SizedTask, event: Uint8Array): number | null =>
  isExamined(task, event) ? sizeIn(asBuffer(event), rulesOf(task)) : null;
