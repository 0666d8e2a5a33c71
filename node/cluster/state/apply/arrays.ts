/** Commands for arrays. */
import type { ArrayCommand } from '../../../../protocols/schema/array.ts';
import type { State } from '../registry.ts';
import { STALE } from '../results.ts';
import type { ApplyResult } from '../types.ts';
import { changed, type Handlers } from './handler.ts';

export const ARRAY_HANDLERS = {
  'array-create': changeArray,
  'array-append': changeArray,
  'array-reject': changeArray,
  'array-cancel': changeArray,
  'array-retry': changeArray,
  'array-secrets': changeArray,
  'array-delete': changeArray,
} satisfies Partial<Handlers>;

function changeArray(state: State, command: ArrayCommand): ApplyResult {
  const owner = command.type === 'array-create' ? command.array : command;
  if ('secrets' in owner && !state.clusterKeys.accepts(owner.secrets)) return STALE;
  const result = state.arrays.apply(command);
  return result.ok ? changed(state, 'runs') : result;
}
