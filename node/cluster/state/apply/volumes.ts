/** Commands for volumes. */

import { DEFAULT_TENANT } from '../../../../protocols/schema/tenant.ts';
import type { Unsaved, Volume, VolumeChange } from '../../../../protocols/schema/volume.ts';
import type { State } from '../registry.ts';
import { EXISTS, IN_USE, NOT_FOUND, STALE } from '../results.ts';
import { keyOfFunction } from '../task-versions.ts';
import type { ApplyResult } from '../types.ts';
import { userOf } from '../volumes.ts';
import { changed, type Handlers } from './handler.ts';

type From = Volume['state'] | null;

function refusalOf(state: State, { volume, replaces }: VolumeChange, from: From): ApplyResult | null {
  const { volumes, tasks, tenants, versions } = state;
  if (!versions.supports('volumes') || (volumes.get(volume)?.state ?? null) !== from) return STALE;
  if (from === null && volume.tenant !== DEFAULT_TENANT && !tenants.get(volume.tenant)) return NOT_FOUND;
  const isDeleted = from === 'ready' && volume.state === 'deleted';
  if (isDeleted && userOf(volume, tasks.all(), (task) => tasks.newest(keyOfFunction(task)))) return IN_USE;
  const appears = from !== 'ready' && volume.state === 'ready';
  return appears && volumes.named(volume)?.id !== replaces ? EXISTS : null;
}

const withUnsaved = ({ unsaved: _, ...volume }: Volume, unsaved: Unsaved | null | undefined): Volume => ({
  ...volume,
  ...(unsaved && { unsaved }),
});

function store({ volumes, versions }: State, { volume, keepsFiles }: VolumeChange, from: From): void {
  const put = (row: Volume): void => {
    if (row.state === 'deleted' && keepsFiles && versions.supports('volumeHistory')) volumes.delete(row);
    else volumes.put(row);
  };
  const namesake = from !== 'ready' && volume.state === 'ready' ? volumes.named(volume) : undefined;
  if (namesake !== undefined) put({ ...namesake, state: 'deleted' });
  // The proposer's copy of the row may have an earlier mark, and the result of an earlier backup.
  const { mark, unsaved } = volumes.get(volume) ?? {};
  put(withUnsaved({ ...volume, ...(mark !== undefined && { mark }) }, unsaved));
}

export const VOLUME_HANDLERS = {
  'volume-put': (state, { from, others = [], ...first }) => {
    if (others.length > 0 && !state.versions.supports('jointRestores')) return STALE;
    const changes = [first, ...others];
    const refusal = changes.map((change) => refusalOf(state, change, from)).find(Boolean);
    if (refusal) return refusal;
    for (const change of changes) store(state, change, from);
    return changed(state, 'tasks');
  },

  'volume-forget': (state, key) => {
    if (state.volumes.get(key)?.state !== 'deleted') return STALE;
    state.volumes.delete(key);
    return changed(state, 'tasks');
  },

  'volume-marks': (state, { marks }) => {
    if (!state.versions.supports('volumeHistory')) return STALE;
    for (const { id, mark } of marks) {
      const volume = state.volumes.get({ id });
      if (volume !== undefined && mark > (volume.mark ?? 0)) state.volumes.put({ ...volume, mark });
    }
    return changed(state, 'tasks');
  },

  'volume-backups': (state, { results }) => {
    if (!state.versions.supports('partialBackups')) return STALE;
    for (const { id, unsaved } of results) {
      const volume = state.volumes.get({ id });
      if (volume !== undefined) state.volumes.put(withUnsaved(volume, unsaved));
    }
    return changed(state, 'tasks');
  },
} satisfies Partial<Handlers>;
