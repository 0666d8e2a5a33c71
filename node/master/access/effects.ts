/** The effects of a request that need the scope `operate`, although its route needs less or is about something else. */
import { type AliasKey, referenceOf } from '../../../protocols/schema/alias.ts';
import type { Domain } from '../../../protocols/schema/domain.ts';
import type { Answer } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { QualifiedName } from '../../../protocols/schema/tenant.ts';

/**
 * Fails unless the caller may have these effects, and records them in the audit trail. Call it before the first change.
 * It skips the effects that it has allowed before, so it can be called again after a long step.
 * @param effects verb phrases, such as "delete the trigger jobs"
 */
export type Authorize = (effects: readonly string[]) => Promise<Answer<void>>;

export const aliasEffect = (alias: Pick<AliasKey, 'functionName' | 'name'>): string =>
  `set the alias ${referenceOf(alias)}`;

/** The first version of a function may bring any limit. After that, the limit is the operator's, as in `task limit`. */
export const limitEffects = (newest: Task | undefined, limit: number | null): string[] =>
  newest === undefined || limit === (newest.maxRunning ?? null)
    ? []
    : [`change max_running of ${newest.name} from ${newest.maxRunning ?? 'none'} to ${limit ?? 'none'}`];

/** The effects of deleting a route set. Its domains do not return with it. */
export const detachedDomains = (domains: readonly Domain[], routeSet: QualifiedName): string[] =>
  domains
    .filter(({ tenant, detached }) => tenant === routeSet.tenant && !detached)
    .filter(({ target }) => target.type === 'routes' && target.name === routeSet.name)
    .map(({ name }) => `detach the domain ${name}`);
