/** A read-only view of a stored array, and values derived from it. Pure. */
import { createHash } from 'node:crypto';
import {
  type ArrayChunk,
  type ArrayHeader,
  type ArraySpec,
  withArrayIndex,
} from '../../../protocols/schema/array.ts';
import type { ItemStates } from './array-items.ts';

/** The view is live: it changes as commands are applied. */
export interface ArrayView {
  readonly header: ArrayHeader;
  readonly items: Omit<ItemStates, 'set' | 'reset'>;
  readonly chunks: readonly ArrayChunk[];
  /** The total size of the parameters in `chunks`. */
  readonly itemBytes: number;
}

export const ARRAY_STATES = [
  'uploading',
  'running',
  'cancelling',
  'succeeded',
  'failed',
  'cancelled',
] as const;

export function stateOf({ header, items: { counts } }: ArrayView): (typeof ARRAY_STATES)[number] {
  if (counts.succeeded === header.spec.size) return 'succeeded';
  if (counts.pending + counts.queued + counts.running === 0)
    return header.cancelled || counts.failed + counts.timed_out + counts.lost === 0 ? 'cancelled' : 'failed';
  if (header.cancelled) return 'cancelling';
  return header.uploaded < header.spec.size ? 'uploading' : 'running';
}

export const isFinished = ({ items: { counts } }: ArrayView): boolean =>
  counts.pending + counts.queued + counts.running === 0;

export const isActive = (array: ArrayView): boolean => !isFinished(array) && stateOf(array) !== 'uploading';

/**
 * Derives the id of an item's run. Derived ids need no storage, and two masters cannot create different runs for one
 * item.
 */
export const runIdOf = ({ header, items }: ArrayView, index: number): string =>
  createHash('sha256')
    .update(`${header.spec.id} ${index} ${items.round(index)}`)
    .digest('hex')
    .slice(0, 32);

export const rangeItem = (range: NonNullable<ArraySpec['range']>, index: number): string =>
  withArrayIndex(range.parameters, range.first + index * range.step);

export function parametersOf({ header: { spec }, chunks }: ArrayView, index: number): string {
  if (spec.range !== null) return rangeItem(spec.range, index);
  const chunk = chunks.findLast(({ offset }) => offset <= index);
  const parameters = chunk?.items[index - chunk.offset];
  if (parameters === undefined) throw new Error(`array ${spec.id} has no parameters for item ${index}`);
  return parameters;
}

export const bytesOf = (items: readonly string[]): number =>
  items.reduce((sum, item) => sum + Buffer.byteLength(item), 0);

/** The approximate size of an array without its chunks. */
export const specBytes = ({ size, range, secrets, template }: ArraySpec): number =>
  2 * size +
  (range?.parameters.length ?? 0) +
  JSON.stringify(template).length +
  secrets.reduce((sum, secret) => sum + secret.size, 0);
