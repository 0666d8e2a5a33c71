/** Commands for webhooks. */
import { EXISTS, NOT_FOUND, STALE } from '../results.ts';
import { changed, type Handlers } from './handler.ts';

export const WEBHOOK_HANDLERS = {
  'webhook-put': (state, command) => {
    if (!state.clusterKeys.accepts(command.webhook.secrets)) return STALE;
    return state.webhooks.put(command.webhook) ? changed(state, 'tasks') : EXISTS;
  },
  'webhook-secrets': (state, command) => {
    if (!state.clusterKeys.accepts(command.secrets)) return STALE;
    return state.webhooks.seal(command.id, command.secrets) ? changed(state, 'tasks') : NOT_FOUND;
  },
  'webhook-settle': (state, command) => (state.webhooks.settle(command) ? changed(state, 'tasks') : STALE),
  'webhook-delete': (state, command) =>
    state.webhooks.delete(command.id) ? changed(state, 'tasks') : NOT_FOUND,
} satisfies Partial<Handlers>;
