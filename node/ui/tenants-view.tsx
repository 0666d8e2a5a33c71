/** Who waits, and who has how much of what all share. */

import type { Tenant } from '../../client/index.ts';
import { formatAge, plural } from '../lib/format.ts';
import { fsched } from './api.ts';
import { addressOf } from './route.ts';
import { lendable } from './segments.ts';
import { cluster, now, runs, tenants } from './state.ts';
import { useTold } from './use-told.ts';

const SHOWN = 50;

export function TenantsView() {
  const { members = [] } = cluster.value ?? {};
  const ways = lendable(members.flatMap(({ llc }) => llc)).inAll;
  return (
    <>
      <h1>Tenants</h1>
      <div class="scroll">
        <table class="tenants">
          <thead>
            <tr>
              <th scope="col">Tenant</th>
              <th scope="col" class="number">
                Weight
              </th>
              <th scope="col">Ways now</th>
              <th scope="col" class="number">
                Runs
              </th>
              <th scope="col" class="number">
                Wait
              </th>
              <th scope="col" class="number">
                Way-seconds today
              </th>
            </tr>
          </thead>
          <tbody>
            {tenants.value.map((tenant) => (
              <Row key={tenant.name} tenant={tenant} ways={ways} />
            ))}
          </tbody>
        </table>
      </div>
      <p class="soft note">
        Scarce ways go in turn to whoever had least way-seconds for its weight. What parts have counts for the
        whole: <code>acme</code> with <code>acme.web</code>.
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
        <Meter value={tenant.ways} of={limits.ways ?? ways} isLimit={limits.ways !== null} />
      </td>
      <td class="number">{withLimit(tenant.running, limits.runs)}</td>
      <td class="number">{withLimit(tenant.queued, limits.queued)}</td>
      <td class="number">{withLimit(today, limits.way_seconds_per_day)}</td>
    </tr>
  );
}

const withLimit = (value: number, limit: number | null) => (
  <>
    {value.toLocaleString('en')}
    {limit !== null && <span class="soft"> of {limit.toLocaleString('en')}</span>}
  </>
);

function Meter({
  value,
  of,
  isLimit,
}: {
  readonly value: number;
  readonly of: number;
  readonly isLimit: boolean;
}) {
  return (
    <span class="meter">
      <span class="track" aria-hidden="true">
        <span style={{ inlineSize: `${of === 0 ? 0 : Math.min(100, (100 * value) / of)}%` }} />
      </span>
      {value}
      {isLimit && <span class="soft"> of {of}</span>}
    </span>
  );
}

function Queue() {
  const { value, trouble } = useTold(
    (signal) => fsched.GET('/runs', { params: { query: { state: 'queued', limit: SHOWN } }, signal }),
    [runs.value],
  );
  const waiting = value?.runs ?? [];
  const [first] = waiting.toReversed();
  const ask = (run_id: string) => (signal: AbortSignal) =>
    fsched.GET('/runs/{run_id}', { params: { path: { run_id } }, signal });
  const oldest = useTold(first ? ask(first.run_id) : null, [first?.run_id, runs.value]).value;
  return (
    <section aria-labelledby="queue-title">
      <h2 id="queue-title">Queue</h2>
      {trouble !== null && <p class="refusal">{trouble}</p>}
      {value !== null && waiting.length === 0 && <p class="soft">Nobody waits.</p>}
      {waiting.length > 0 && oldest?.waits != null && (
        <p>
          {oldest.function_name ?? 'deleted function'}, which has waited for longest: {oldest.waits.why}
        </p>
      )}
      {waiting.length > 0 && (
        <ul class="queue" data-list>
          {waiting.map((run) => (
            <li key={run.run_id}>
              <a data-row href={addressOf('runs', run.run_id)} title="What it waits for">
                {run.function_name ?? 'deleted function'}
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
