/** Checks that nothing of a deleted function, alias, route set or tenant remains, or refers to it. Pure. */
import type { Row } from '../../../../node/cluster/state/snapshot.ts';
import { referenceOf } from '../../../../protocols/schema/alias.ts';
import { isDeletedName } from '../../../../protocols/schema/deleted-name.ts';
import { expect } from './expect.ts';
import { fieldsOf, isLive, rowsOf, tenantOfRow } from './rows.ts';

const GONE = 'what is deleted is gone';
/** docs/deploy/versions.md says that these keep a function's name. Its runs and instances end soon after it. */
const REMAINING: readonly Row['type'][] = ['project', 'webhook', 'run', 'instance', 'array'];
const NAMING = ['functionName', 'onSuccess', 'onFailure'];

export function checkFunctionIsGone(rows: readonly Row[], tenant: string, name: string): void {
  const callees = [name, `${tenant}/${name}`];
  const isNamed = (row: Row): boolean => {
    if (row.type === 'task' && row.task.name === name) return true;
    if (row.type === 'task' && row.task.staged) return false;
    if (row.type === 'domain')
      return row.domain.target.type === 'function' && row.domain.target.name === name;
    if (row.type === 'ended-references') return row.references.name === name;
    if (row.type === 'api-token') return (row.token.calls ?? []).some((each) => callees.includes(each));
    // A reference to a deleted alias, such as f@live~deleted, resolves to nothing already.
    return fieldsOf(row).some(
      ([key, value]) =>
        NAMING.includes(key) && String(value).split('@')[0] === name && !isDeletedName(String(value)),
    );
  };
  for (const row of rows.filter((each) => isLive(each) && !REMAINING.includes(each.type)))
    expect(
      tenantOfRow(row) !== tenant || !isNamed(row),
      GONE,
      `${tenant}/${name} is in ${JSON.stringify(row)}`,
    );
}

/** A later alias of that name must not get the requests of these routes. */
export function checkAliasIsGone(rows: readonly Row[], tenant: string, reference: string): void {
  for (const { routeSet } of rowsOf(rows, 'route-set'))
    expect(
      routeSet.tenant !== tenant || routeSet.routes.every(({ functionName }) => functionName !== reference),
      GONE,
      `${tenant}/${reference} is in the route set ${routeSet.name}`,
    );
}

/** A later function, alias or route set must not get the visitors of a domain whose target is gone. */
export function checkDomainTargets(rows: readonly Row[]): void {
  const targets = new Set([
    ...rowsOf(rows, 'task').map((row) => `function ${tenantOfRow(row)}/${row.task.name}`),
    ...rowsOf(rows, 'alias').map(({ alias }) => `function ${alias.tenant}/${referenceOf(alias)}`),
    ...rowsOf(rows, 'route-set').map(({ routeSet }) => `routes ${routeSet.tenant}/${routeSet.name}`),
  ]);
  for (const { domain } of rowsOf(rows, 'domain')) {
    const { target } = domain;
    const alias = target.type === 'function' && target.alias ? `@${target.alias}` : '';
    const key = `${target.type} ${domain.tenant}/${target.name}${alias}`;
    expect(domain.detached || targets.has(key), GONE, `${domain.name} still leads to the ${key}`);
  }
}

/** A version is immutable, so its entries that name the tenant must be on record as ended. */
export function checkTenantIsGone(rows: readonly Row[], tenant: string): void {
  const ended = rowsOf(rows, 'ended-references').map(({ references }) => references);
  for (const row of rows.filter((each) => isLive(each) && each.type !== 'ended-references')) {
    const own = ended.find(
      (each) => row.type === 'task' && each.name === row.task.name && each.tenant === tenantOfRow(row),
    );
    const excused = [...(own?.callers ?? []), ...(own?.calls ?? [])];
    for (const [key, value] of fieldsOf(row)) {
      const isNamed = value === tenant || (typeof value === 'string' && value.startsWith(`${tenant}/`));
      expect(
        !isNamed || excused.includes(String(value)),
        GONE,
        `${key} names ${tenant} in ${JSON.stringify(row)}`,
      );
    }
  }
}

/** In a settled cluster, each row's tenant and version exist. */
export function checkNoOrphans(rows: readonly Row[]): void {
  const tenants = ['default', null, ...rowsOf(rows, 'tenant').map(({ tenant }) => tenant.name)];
  const tasks = rowsOf(rows, 'task').map(({ task }) => task.id);
  checkDomainTargets(rows);
  for (const row of rows.filter(isLive)) {
    expect(tenants.includes(tenantOfRow(row)), GONE, `its tenant is gone: ${JSON.stringify(row)}`);
    if (row.type === 'project' || row.type === 'array') continue;
    for (const [key, value] of fieldsOf(row))
      if (key === 'taskId' && typeof value === 'string')
        expect(tasks.includes(value), GONE, `its version is gone: ${JSON.stringify(row)}`);
  }
}
