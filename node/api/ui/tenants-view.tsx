/** The queue and the resource usage of each tenant. */

import type { Tenant } from '../../../client/index.ts';
import { formatAge, formatBytes, plural } from '../../base/lib/format.ts';
import { fsched } from './api.ts';
import { runLabel } from './function-names.ts';
import { QueueNotice } from './queue-notice.tsx';
import { addressOf } from './route.ts';
import { wayAllocation } from './segments.ts';
import { cluster, now, runs } from './state.ts';
import { POLL_MS, useApi } from './use-api.ts';
import { ErrorText, formatCount, Meter } from './widgets.tsx';

const SHOWN = 50;

export function TenantsView() {
  const { members = [] } = cluster.value ?? {};
  // Direct calls and memory change without a cluster event.
  const { value, error } = useApi((signal) => fsched.GET('/tenants', { signal }), [], POLL_MS);
  const ways = wayAllocation(members.flatMap(({ llc }) => llc)).inAll;
  return (
    <>
      <h1>Tenants</h1>
      <ErrorText error={error} />
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be reachable by keyboard */}
      <div class="scroll" tabIndex={0}>
        <table class="tenants">
          <thead>
            <tr>
              <th scope="col">Tenant</th>
              <th scope="col" class="number">
                Weight
              </th>
              <th scope="col">Allocated ways</th>
              <th scope="col" class="number">
                Running
              </th>
              <th scope="col" class="number">
                Queued
              </th>
              <th scope="col" class="number">
                Calls
              </th>
              <th scope="col" class="number">
                CPU seconds
              </th>
              <th scope="col" class="number">
                Memory
              </th>
              <th scope="col" class="number">
                Files
              </th>
              <th scope="col" class="number">
                Way-seconds today
              </th>
            </tr>
          </thead>
          <tbody>
            {value?.tenants.map((tenant) => (
              <Row key={tenant.name} tenant={tenant} ways={ways} />
            ))}
          </tbody>
        </table>
      </div>
      <p class="soft note">
        When capacity is scarce, the tenant with the fewest way-seconds (cache ways × time) relative to its
        weight goes first. Usage of a subtenant such as <code>acme.web</code> also counts for{' '}
        <code>acme</code>. Calls and CPU seconds are totals, and memory is in use now.
      </p>
      <Queue />
    </>
  );
}

function Row({ tenant, ways }: { readonly tenant: Tenant; readonly ways: number }) {
  const { limits } = tenant;
  const today = Math.round(tenant.way_seconds_today);
  return (
    <tr>
      <th scope="row">{tenant.name}</th>
      <td class="number">{tenant.weight}</td>
      <td class="share">
        <Meter value={tenant.ways} of={limits.ways ?? ways}>
          {withLimit(tenant.ways, limits.ways)}
        </Meter>
      </td>
      <td class="number">{withLimit(tenant.running, limits.runs)}</td>
      <td class="number">{withLimit(tenant.queued, limits.queued)}</td>
      <td class="number">{withLimit(tenant.calls ?? 0, null)}</td>
      <td class="number">{withLimit(Math.round(tenant.cpu_seconds ?? 0), null)}</td>
      <td class="number">{tenant.memory_bytes !== undefined && formatBytes(tenant.memory_bytes)}</td>
      <td class="number">{withLimit(tenant.stored_bytes, limits.stored_bytes, formatBytes)}</td>
      <td class="number">{withLimit(today, limits.way_seconds_per_day)}</td>
    </tr>
  );
}

const withLimit = (value: number, limit: number | null, format = formatCount) => (
  <>
    {format(value)}
    {limit !== null && <span class="soft"> of {format(limit)}</span>}
  </>
);

function Queue() {
  const { value, error } = useApi(
    (signal) => fsched.GET('/runs', { params: { query: { state: 'queued', limit: SHOWN } }, signal }),
    [runs.value],
  );
  const waiting = value?.runs ?? [];
  return (
    <section aria-labelledby="queue-title">
      <h2 id="queue-title">Queue</h2>
      {error !== null && <p class="refusal">{error}</p>}
      {value !== null && waiting.length === 0 && <p class="soft">No runs are queued.</p>}
      <QueueNotice />
      {waiting.length > 0 && (
        <ul class="queue" data-list>
          {waiting.map((run) => (
            <li key={run.run_id}>
              <a data-row href={addressOf('runs', run.run_id)} title="Show why this run is queued">
                {runLabel(run)}
              </a>{' '}
              <span class="soft">
                {run.tenant}, {plural(run.ways, 'way')}
                {run.priority !== 0 && `, priority ${run.priority}`},{' '}
                {formatAge(now.value - Date.parse(run.created_at))}
              </span>
            </li>
          ))}
        </ul>
      )}
      {value !== null && value.total > SHOWN && <p class="soft">and {value.total - SHOWN} more</p>}
    </section>
  );
}
