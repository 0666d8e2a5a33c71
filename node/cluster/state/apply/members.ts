/** Commands that change membership and the feature level. */

import { advertisedLevel, BASE_LEVEL } from '../../../../protocols/schema/features.ts';
import { hasFeature, type ReplayedFeature } from '../levels.ts';
import { outsideUsesOf } from '../outside-uses.ts';
import { FULL, NOT_FOUND, OK, STALE } from '../results.ts';
import { withRevisions } from '../revisions.ts';
import { markEarlierDeletions } from './deleted-names.ts';
import { changed, type Handlers } from './handler.ts';
import { endEarlierReferences } from './tenant-references.ts';

export const MEMBER_HANDLERS = {
  'member-put': (state, { member }) => {
    const isKnown = state.members.has(member.id);
    if (!isKnown && state.members.isFull) return FULL;
    // Refuse an address update that reaches the log after the member's removal, because rejoining needs a token.
    if (!isKnown && state.tokens.removedAt(member.id) !== null) return { ok: false, code: 'REMOVED' };
    state.members.put(member);
    return changed(state, 'members');
  },
  'member-admit': (state, command) => {
    if (advertisedLevel(command) < state.versions.featureLevel) return { ok: false, code: 'OUTDATED' };
    const { member, tokenId, atMs } = command;
    const isKnown = state.members.has(member.id);
    if (!isKnown && state.members.isFull) return FULL;
    const fault = state.tokens.use(member.id, isKnown, tokenId, atMs);
    if (fault !== null) return { ok: false, code: fault };
    // Never update an existing member from a join request, because an old request's proof could be replayed.
    if (isKnown) return OK;
    state.members.put(member);
    return changed(state, 'members');
  },
  'member-remove': (state, { id, atMs }) => {
    const member = state.members.get(id);
    if (!member) return NOT_FOUND;
    state.members.delete(id);
    state.tokens.remove(member, atMs);
    state.clusterKeys.memberRemoved();
    return changed(state, 'members');
  },
  'member-drain': (state, { id, drained }) => {
    if (!state.members.has(id)) return NOT_FOUND;
    state.members.setDrained(id, drained);
    return changed(state, 'members');
  },
  'feature-level': (state, command) => {
    const { versions, members, runs, tasks } = state;
    const { earlyUntilMs } = command;
    const checked = new Set(command.members);
    if (command.level <= versions.featureLevel || members.all().some(({ id }) => !checked.has(id)))
      return STALE;
    const reaches = (feature: ReplayedFeature): boolean =>
      !versions.supports(feature) && hasFeature(command.level, feature);
    if (reaches('runtimeVersions')) tasks.markEarly();
    const { featureLevel, foundedLevel } = versions;
    const revised = reaches('runtimeRevisions')
      ? withRevisions(tasks.all(), { featureLevel, foundedLevel, earlyUntilMs })
      : [];
    for (const task of revised) tasks.replace(task);
    if (reaches('runHistory')) runs.beginHistory();
    if (reaches('tenantReferences')) endEarlierReferences(state);
    if (reaches('namesakes')) markEarlierDeletions(state);
    if (reaches('daemonRules')) state.networkExceptions.grant(outsideUsesOf(state).map(({ use }) => use));
    // A cluster created by the first release is at the base feature level, like a new cluster. It counts as new only
    // if it has never had a task.
    const isNew = versions.featureLevel === BASE_LEVEL && versions.counters.tasks === 0;
    if (isNew && hasFeature(command.level, 'buildProxy')) versions.foundedLevel = command.level;
    versions.featureLevel = command.level;
    return revised.length > 0 ? changed(state, 'tasks') : OK;
  },
  'master-begin': () => OK,
} satisfies Partial<Handlers>;
