/** Finds the domains, URLs and routes whose visitors reach no function. Pure. */

import { originalName } from '../../../protocols/schema/deleted-name.ts';
import { ofFunction, type Problem } from '../../../protocols/schema/problem.ts';
import { calleesOf } from '../../../protocols/schema/route-set.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { hasSite, type SiteState } from '../functions/domain-targets.ts';
import { missingUrlAlias } from '../functions/url-alias.ts';

export function* findLostSites(
  stateStore: SiteState & Pick<StateStore, 'domains' | 'tasks' | 'versionsOf'>,
): Generator<Problem> {
  for (const domain of stateStore.domains.all()) {
    if (hasSite(stateStore, domain)) continue;
    const { tenant, name, target } = domain;
    yield {
      code: 'domain-without-site',
      subject: { kind: 'domain', tenant, name },
      details: `it answers 404, because ${target.name} was deleted or has no URL: deploy that with --url, or remove the domain`,
      ...(target.type === 'function' && { functionName: target.name, isOutage: true }),
    };
  }
  for (const task of stateStore.tasks()) {
    if (task.settings?.urlAlias === undefined || task.settings.url === undefined) continue;
    const tenant = tenantOf(task);
    const newest = stateStore.taskNamed(task.name, tenant);
    if (newest?.id !== task.id) continue;
    const exists = (alias: string): boolean =>
      stateStore.aliasNamed(`${task.name}@${alias}`, tenant) !== undefined;
    if (exists(task.settings.urlAlias)) continue;
    const { version } = stateStore.versionsOf(task.name, tenant).findLast(({ id }) => id === task.id) ?? {};
    for (const details of missingUrlAlias(newest, exists, version))
      yield { ...ofFunction('route-broken', task, details), isOutage: true };
  }
  for (const set of stateStore.routeSets.all()) {
    const { tenant, name } = set;
    const lost = calleesOf(set).find(({ functionName }) => !stateStore.taskNamed(functionName, tenant));
    if (lost === undefined) continue;
    yield {
      code: 'route-broken',
      subject: { kind: 'routes', tenant, name },
      details: `${lost.name} fails, because ${lost.functionName.split('@').map(originalName).join('@')} is missing or was deleted: set the routes again; "fsched routes list" shows them`,
    };
  }
}
