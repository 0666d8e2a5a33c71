/** Creates, changes and deletes aliases. Every change is a compare-and-set on the alias's revision. */

import { isDeepStrictEqual } from 'node:util';
import {
  ALIAS_NAME_RULE,
  type Alias,
  type AliasKey,
  type AliasUrl,
  hostLabelOf,
  isAliasName,
  MAX_ALIASES_PER_FUNCTION,
  referenceOf,
} from '../../../protocols/schema/alias.ts';
import { isHostLabel } from '../../../protocols/schema/function-url.ts';
import { type Answer, badRequest, conflict, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import { isShutOut, reaches } from '../../calls/routing/successor.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { SecretTables } from '../../cluster/state/stored-secrets.ts';
import { describeMissing } from '../access/used-secrets.ts';
import type { LoadOptions } from '../budgets/version-loader.ts';
import { unknownName } from '../names.ts';
import { type Propose, unavailable } from '../propose.ts';
import { type HostState, requireFreeHost } from './host-names.ts';

/**
 * How long moving an alias to another version waits for that version's handler to load. The wait is short, because an
 * alias is often moved to end an outage.
 */
const LOAD_WAIT_MS = 5_000;

/** An absent field keeps its value, and null removes it. */
export interface AliasChange {
  /** Required for a new alias. 'latest' follows the newest version. */
  readonly version?: number | 'latest' | undefined;
  readonly canary?: { readonly version: number; readonly weight: number } | null | undefined;
  readonly description?: string | undefined;
  readonly url?: AliasUrl | null | undefined;
  /**
   * The change fails with `CONFLICT` unless the alias has this revision. Null requires that the alias does not exist.
   */
  readonly ifRevision?: string | null | undefined;
}

export interface AliasView {
  readonly alias: Alias;
  /**
   * The number of the alias's main version, as opposed to its canary. If the alias follows the newest version, this is
   * the newest version's number.
   */
  readonly version: number;
  readonly canary: { readonly version: number; readonly weight: number } | null;
}

export interface AliasServiceDependencies {
  readonly stateStore: HostState &
    SecretTables &
    Pick<StateStore, 'versionsOf' | 'task' | 'taskNamed' | 'aliases'>;
  readonly propose: Propose;
  readonly load: (taskId: string, options: LoadOptions) => Promise<unknown>;
  readonly clock: Pick<Clock, 'nowMs' | 'after'>;
  readonly random: Pick<Random, 'id'>;
}

export function viewAlias(stateStore: Pick<StateStore, 'versionsOf'>, alias: Alias): AliasView {
  const versions = stateStore.versionsOf(alias.functionName, alias.tenant);
  const numberOf = (taskId: string | null): number =>
    versions.findLast(({ id }) => taskId === null || id === taskId)?.version ?? 0;
  const { canary } = alias;
  return {
    alias,
    version: numberOf(alias.taskId),
    canary: canary ? { version: numberOf(canary.taskId), weight: canary.weight } : null,
  };
}

export const unknownAlias = (key: AliasKey): Answer<never> =>
  unknownName('alias', { tenant: key.tenant, name: referenceOf(key) });

export class AliasService {
  readonly #deps: AliasServiceDependencies;

  constructor(dependencies: AliasServiceDependencies) {
    this.#deps = dependencies;
  }

  async put(key: AliasKey, change: AliasChange): Promise<Answer<AliasView>> {
    const { stateStore, propose } = this.#deps;
    const stored = stateStore.aliases.get(key);
    const expected = checkRevision(key, stored, change.ifRevision);
    if (!expected.ok) return expected;
    const next = this.#changed(key, stored, change);
    if (!next.ok) return next;
    const view = viewAlias(stateStore, next.value);
    await this.#preload(stored, next.value);
    const outcome = await propose({
      type: 'alias-put',
      alias: next.value,
      replaces: stored?.revision ?? null,
    });
    if (!outcome.ok) return unavailable(outcome.error);
    if (outcome.value.ok) return succeed(view);
    if (outcome.value.code === 'FULL')
      return conflict(`${key.functionName} has ${MAX_ALIASES_PER_FUNCTION} aliases, the limit; delete one`);
    // A concurrent change won. Validate this change again against the new state.
    if (!isDeepStrictEqual(stateStore.aliases.get(key), stored)) return this.put(key, change);
    return conflict(`a version of ${key.functionName} was deleted meanwhile; "fsched task list" lists them`);
  }

  async delete(key: AliasKey, ifRevision?: string): Promise<Answer<AliasView>> {
    const { stateStore, propose } = this.#deps;
    const stored = stateStore.aliases.get(key);
    if (stored === undefined) return unknownAlias(key);
    const expected = checkRevision(key, stored, ifRevision);
    if (!expected.ok) return expected;
    const view = viewAlias(stateStore, stored);
    const outcome = await propose({ type: 'alias-delete', key, revision: stored.revision });
    if (!outcome.ok) return unavailable(outcome.error);
    return outcome.value.ok ? succeed(view) : this.delete(key, ifRevision);
  }

  /** Loads the versions that the alias will route to, to avoid cold starts. A failure does not stop the move. */
  async #preload(before: Alias | undefined, after: Alias): Promise<void> {
    const { stateStore, load, clock } = this.#deps;
    const newest = stateStore.versionsOf(after.functionName, after.tenant).at(-1)?.id;
    const replaces = before && (before.taskId ?? newest);
    const main = after.taskId ?? newest;
    const canary = after.canary?.taskId;
    const timeout = new AbortController();
    const { signal } = timeout;
    const cancel = clock.after(LOAD_WAIT_MS, () => timeout.abort());
    await Promise.all([
      main !== undefined && main !== replaces && load(main, { replaces, signal }),
      canary !== undefined && canary !== before?.canary?.taskId && load(canary, { signal }),
    ]).finally(cancel);
  }

  #changed(key: AliasKey, stored: Alias | undefined, change: AliasChange): Answer<Alias> {
    const { stateStore, clock, random } = this.#deps;
    const { tenant, functionName, name } = key;
    if (!isAliasName(name)) return badRequest(`an alias name must have ${ALIAS_NAME_RULE}`);
    if (stateStore.versionsOf(referenceOf(key), tenant).length > 0)
      return conflict(`a function is named ${referenceOf(key)}; choose another alias name`);
    if ((change.url === 'token' || change.url === 'public') && !isHostLabel(hostLabelOf(key)))
      return badRequest(
        `${hostLabelOf(key)} cannot be the host name of a URL: it needs a function name in lower case, and at most 63 characters`,
      );
    const target = this.#target(key, stored, change);
    if (!target.ok) return target;
    const versions = stateStore.versionsOf(functionName, tenant);
    const closed = versions.find((task) => reaches(target.value, task) && isShutOut(task, versions.at(-1)));
    const movesTraffic = change.version !== undefined || Boolean(change.canary);
    if (closed !== undefined && movesTraffic)
      return conflict(
        `${functionName}@${closed.version} takes no calls, because only the newest version can use a volume; choose latest without a canary, after "fsched rollback ${functionName} ${closed.version}" if you want that code`,
      );
    const missing = versions.flatMap(
      (task) => (reaches(target.value, task) && describeMissing(stateStore, task)) || [],
    );
    if (missing[0] !== undefined && movesTraffic) return conflict(missing[0]);
    const { description = stored?.description ?? '', url = stored?.url } = change;
    if (url !== 'none' && (stored === undefined || stored.url === 'none')) {
      const own = { kind: 'alias', name: referenceOf(key) } as const;
      const remedy = 'choose another alias name, or pass --url none';
      const free = requireFreeHost(stateStore, { tenant, name: hostLabelOf(key) }, [own], remedy);
      if (!free.ok) return free;
    }
    const nowMs = clock.nowMs();
    return succeed({
      tenant,
      functionName,
      name,
      description,
      ...target.value,
      ...(url && { url }),
      revision: random.id(),
      createdAtMs: stored?.createdAtMs ?? nowMs,
      updatedAtMs: nowMs,
    });
  }

  #target(
    key: AliasKey,
    stored: Alias | undefined,
    change: AliasChange,
  ): Answer<Pick<Alias, 'taskId' | 'canary'>> {
    const { tenant, functionName } = key;
    const versions = this.#deps.stateStore.versionsOf(functionName, tenant);
    if (versions.length === 0) return unknownName('function', { tenant, name: functionName });
    const idOf = (wanted: number): Answer<string> => {
      const task = versions.find(({ version }) => version === wanted);
      const message = `${functionName} has no version ${wanted}; "fsched task list" lists its versions`;
      return task ? succeed(task.id) : notFound(message);
    };
    let taskId = change.version === 'latest' ? null : stored?.taskId;
    if (typeof change.version === 'number') {
      const main = idOf(change.version);
      if (!main.ok) return main;
      taskId = main.value;
    }
    if (taskId === undefined)
      return notFound(`there is no alias ${referenceOf(key)}; give a version to create it`);
    let canary = change.canary === null ? undefined : stored?.canary;
    if (change.canary) {
      const other = idOf(change.canary.version);
      if (!other.ok) return other;
      canary = { taskId: other.value, weight: change.canary.weight };
    }
    if (canary === undefined) return succeed({ taskId });
    if (!(canary.weight >= 0 && canary.weight <= 1))
      return badRequest("the canary's weight must be from 0 to 1");
    if (taskId === null)
      return badRequest(
        'an alias that follows the newest version cannot have a canary; give it a version number',
      );
    if (taskId === canary.taskId) return badRequest("the canary must differ from the alias's main version");
    const kinds = versions
      .filter(({ id }) => id === taskId || id === canary.taskId)
      .map(({ deployment }) => !deployment?.handler);
    if (kinds[0] !== kinds[1])
      return badRequest('the main version and the canary must both be handlers, or both plain programs');
    return succeed({ taskId, canary });
  }
}

function checkRevision(
  key: AliasKey,
  stored: Alias | undefined,
  wanted: string | null | undefined,
): Answer<void> {
  if (wanted === undefined || wanted === (stored?.revision ?? null)) return succeed(undefined);
  if (stored === undefined) return unknownAlias(key);
  return conflict(
    wanted === null
      ? `the alias ${referenceOf(key)} already exists`
      : `the alias ${referenceOf(key)} has changed since revision ${wanted}; read it again`,
  );
}
