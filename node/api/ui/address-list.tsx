/** Links to the addresses of a function. */

import type { TaskDetail } from '../../../client/index.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import { shellLine } from '../../base/lib/shell-quote.ts';
import { fsched } from './api.ts';
import { type Address, addressesOf } from './function-addresses.ts';
import { useAliases, useRouteSets } from './function-data.ts';
import { headersFor, ownTenant, versions } from './function-names.ts';
import { POLL_MS, useApi } from './use-api.ts';
import { ExternalLink, Loading, Section } from './widgets.tsx';

const FIRST_ADDRESSES = 5;

export function AddressList({ task }: { readonly task: TaskDetail }) {
  const id = (versions.value.get(functionKey(task))?.[0] ?? task).task_id;
  const params = { path: { task_id: id } };
  const newest = useApi((signal) => fsched.GET('/tasks/{task_id}', { params, signal }), [id, task]);
  const aliases = useAliases(task);
  const routes = useRouteSets(task);
  const domains = useApi(
    (signal) => fsched.GET('/domains', { headers: headersFor(task), signal }),
    [],
    5 * POLL_MS,
  );
  // A list that fails to load does not hide the other addresses.
  const isLoading = [aliases, routes, domains].some(({ value, error }) => value === null && error === null);
  const all =
    newest.value === null || isLoading
      ? null
      : addressesOf({
          task: newest.value,
          aliases: aliases.value?.aliases ?? [],
          routeSets: routes.value?.route_sets ?? [],
          domains: domains.value?.domains ?? [],
        });
  const tenantFlag = task.tenant === ownTenant.value ? [] : ['--tenant', task.tenant];
  return (
    <Section title="Addresses">
      {all === null ? <Loading error={newest.error} /> : <Links addresses={all.slice(0, FIRST_ADDRESSES)} />}
      {all?.length === 0 && (
        <p class="soft">
          No URL. Call it with <code>{shellLine(['fsched', 'invoke', task.name, ...tenantFlag])}</code> or the
          API.
        </p>
      )}
      {all !== null && all.length > FIRST_ADDRESSES && (
        <details>
          <summary>and {all.length - FIRST_ADDRESSES} more</summary>
          <Links addresses={all.slice(FIRST_ADDRESSES)} />
        </details>
      )}
    </Section>
  );
}

const Links = ({ addresses }: { readonly addresses: readonly Address[] }) => (
  <ul class="addresses">
    {addresses.map(({ url, name, note }) => (
      <li key={name}>
        {url === null ? <span>{name} (not served)</span> : <ExternalLink url={url} />}
        <span class="soft">{note}</span>
      </li>
    ))}
  </ul>
);
