/** The command for a tenant's stored secrets. */
import { isWithin, tenantOf } from '../../../../protocols/schema/tenant.ts';
import { aliasesUsing } from '../references.ts';
import { IN_USE, STALE } from '../results.ts';
import { missingSecrets, withStore } from '../stored-secrets.ts';
import { changed, type Handlers } from './handler.ts';

export const SECRET_HANDLERS = {
  'secrets-put': (state, { store }) => {
    const { secretStores, tasks, clusterKeys } = state;
    const old = secretStores.get(store);
    // A secret whose key is lost may stay, so that the others can be entered again one by one.
    const boxes = new Set(old?.secrets.map(({ sealed }) => sealed?.box));
    const added = store.secrets.filter(({ sealed }) => !boxes.has(sealed?.box));
    if (store.revision !== (old?.revision ?? 0) + 1 || !clusterKeys.accepts(added)) return STALE;
    const next = withStore(state, store);
    const isBroken = tasks
      .all()
      .filter((task) => isWithin(tenantOf(task), store.tenant))
      .filter((task) => missingSecrets(next, task).length > missingSecrets(state, task).length)
      .some(
        (task) =>
          task.staged ||
          tasks.named(task.name, tenantOf(task)) === task ||
          aliasesUsing(state, task).length > 0,
      );
    if (isBroken) return IN_USE;
    secretStores.put(store);
    return changed(state, 'tasks');
  },
} satisfies Partial<Handlers>;
