/** Commands for tokens, the cluster key and the audit trail. */
import { EXISTS, NOT_FOUND, OK, STALE } from '../results.ts';
import { changed, type Handlers } from './handler.ts';

export const ACCESS_HANDLERS = {
  'join-token-put': (state, command) => (state.tokens.putJoin(command) ? changed(state, 'members') : EXISTS),
  'api-token-put': (state, command) => (state.tokens.putApi(command) ? changed(state, 'members') : EXISTS),
  'token-revoke': (state, command) =>
    state.tokens.revoke(command.id, command.atMs) ? changed(state, 'members') : NOT_FOUND,
  audit: (state, command) => {
    state.audit.append(command.entry);
    return OK;
  },
  'cluster-key-put': (state, command) =>
    state.clusterKeys.put(command.id, command.removals) ? changed(state, 'members') : STALE,
} satisfies Partial<Handlers>;
