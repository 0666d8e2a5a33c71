/**
 * Commands for aliases. An alias's versions always exist, because `task-delete` refuses to remove them. A tenant that
 * has versions cannot be deleted, so an alias's tenant always exists too.
 */

import {
  type Alias,
  type AliasKey,
  MAX_ALIASES_PER_FUNCTION,
  referenceOf,
} from '../../../../protocols/schema/alias.ts';
import { isSuperseded } from '../../../../protocols/schema/lambda.ts';
import type { State } from '../registry.ts';
import { FULL, NOT_FOUND, STALE } from '../results.ts';
import { keyOfFunction } from '../task-versions.ts';
import { markDeletedQualifier } from './deleted-names.ts';
import { detachDomains } from './domains.ts';
import { changed, type Handlers } from './handler.ts';
import { beforeAliasPut, resourceOfAlias } from './lambda.ts';

export const ALIAS_HANDLERS = {
  'alias-put': (state, { alias, replaces }) => {
    if (!state.versions.supports('aliases')) return STALE;
    if ((state.aliases.get(alias)?.revision ?? null) !== replaces) return STALE;
    if (!hasVersions(state, alias)) return NOT_FOUND;
    if (!hasRoomForAlias(state, alias)) return FULL;
    beforeAliasPut(state, alias);
    state.aliases.put(alias);
    return changed(state, 'tasks');
  },
  'alias-delete': (state, { key, revision }) => {
    const alias = state.aliases.get(key);
    if (alias === undefined) return NOT_FOUND;
    if (alias.revision !== revision) return STALE;
    state.aliases.delete(key);
    state.lambdaResources.delete(resourceOfAlias(key));
    markDeletedQualifier(state, { tenant: key.tenant, name: referenceOf(key) });
    detachDomains(state);
    return changed(state, 'tasks');
  },
} satisfies Partial<Handlers>;

export const hasRoomForAlias = (
  { aliases }: { readonly aliases: Pick<State['aliases'], 'get' | 'ofFunction'> },
  key: AliasKey,
): boolean =>
  aliases.get(key) !== undefined ||
  aliases.ofFunction(key.functionName, key.tenant).length < MAX_ALIASES_PER_FUNCTION;

function hasVersions({ tasks }: State, { functionName, tenant, taskId, canary }: Alias): boolean {
  const key = keyOfFunction({ name: functionName, tenant });
  if (taskId === null) return canary === undefined && tasks.newest(key) !== undefined;
  return [taskId, canary?.taskId ?? taskId].every((id) => {
    const task = tasks.get(id);
    return task !== undefined && keyOfFunction(task) === key && !isSuperseded(task);
  });
}
