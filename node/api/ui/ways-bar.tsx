/** Draws a last-level cache as a row with one cell per way. A fill level shows each run's occupancy. */

import type { Domain } from '../../../client/index.ts';
import { formatBytes, plural } from '../../base/lib/format.ts';
import { runLabel, taskLabel } from './function-names.ts';
import { addressOf } from './route.ts';
import { ioWays, type Segment, segmentsOf } from './segments.ts';
import { instancesById, pointedRun, runName, runsById } from './state.ts';

const MEANINGS = [
  ['run', 'dedicated'],
  ['filled', 'occupied'],
  ['counted', 'allocated, not enforced'],
  ['pool', 'shared pool'],
  ['reserve', 'system reserve'],
  ['foreign', 'other programs'],
  ['free', 'free'],
] as const;

/** The legend, limited to the kinds of cache ways that are present. */
export function WaysLegend({ domains }: { readonly domains: readonly Domain[] }) {
  const segments = domains.flatMap(segmentsOf);
  const seen = new Set(segments.map(kindOf));
  if (segments.some(({ filled }) => filled !== null)) seen.add('filled');
  return (
    <ul class="legend" aria-label="Legend">
      {MEANINGS.filter(([kind]) => seen.has(kind)).map(([kind, meaning]) => (
        <li key={kind}>
          <span class={`swatch ${kind}`} aria-hidden="true" />
          {meaning}
        </li>
      ))}
    </ul>
  );
}

export function WaysBar({ domain, many }: { readonly domain: Domain; readonly many: boolean }) {
  const io = ioWays(domain);
  const sharing = domain.runs.filter(({ hold }) => hold === 'pool');
  return (
    <div class="ways">
      {many && <p class="soft ways-name">LLC {domain.id}</p>}
      <ol class="ways-bar" aria-label={`${plural(domain.ways, 'way')} of LLC ${domain.id}`}>
        {segmentsOf(domain).map((segment) => (
          <li
            key={segment.from}
            class={`ways-part ${kindOf(segment)}`}
            style={{ flexGrow: segment.ways, '--ways': segment.ways }}
          >
            <Part segment={segment} domain={domain} />
          </li>
        ))}
      </ol>
      {io !== null && (
        <div class="ways-io" aria-hidden="true">
          <span
            style={{
              marginInlineStart: `${(100 * io.from) / domain.ways}%`,
              inlineSize: `${(100 * io.ways) / domain.ways}%`,
            }}
          >
            shared with I/O
          </span>
        </div>
      )}
      {sharing.length > 0 && (
        <p class="ways-sharing">
          In the shared pool:{' '}
          {sharing.map(({ run_id: id }) => (
            <a key={id} href={holderOf(id).href}>
              {holderOf(id).name}
            </a>
          ))}
        </p>
      )}
    </div>
  );
}

/**
 * Returns the name and link of the run or instance that holds some cache ways. An instance has no page of its own, so
 * it links to its function.
 */
function holderOf(id: string): { readonly name: string; readonly href: string } {
  const taskId = instancesById.value.get(id)?.task_id;
  const run = runsById.value.get(id);
  if (taskId === undefined) return { name: run ? runLabel(run) : runName(id), href: addressOf('runs', id) };
  if (taskId === null) return { name: 'another tenant', href: addressOf('nodes') };
  return { name: `${taskLabel(taskId, 'function')} calls`, href: addressOf('functions', taskId) };
}

const kindOf = ({ owner }: Segment): string =>
  owner.kind === 'run' && owner.hold === 'counted' ? 'counted' : owner.kind;

function Part({ segment, domain }: { readonly segment: Segment; readonly domain: Domain }) {
  const { owner, ways, filled } = segment;
  const water = filled !== null && (
    <span class="water" style={{ blockSize: `${100 * filled}%` }} aria-hidden="true" />
  );
  const amount = plural(ways, 'way');
  if (owner.kind === 'run') {
    const { runId } = owner;
    const { name, href } = holderOf(runId);
    const own = Math.min(ways, domain.runs.find((run) => run.run_id === runId)?.ways ?? ways);
    const spare = ways - own;
    const holds =
      filled === null ? '' : `, ${formatBytes(Math.round(filled * ways * domain.way_bytes))} occupied`;
    const point = () => {
      pointedRun.value = runId;
    };
    return (
      <a
        href={href}
        title={`${name}: ${spare === 0 ? amount : `${plural(own, 'way')} and ${spare} spare`}${holds}`}
        class={pointedRun.value === runId ? 'pointed' : ''}
        onPointerEnter={point}
        onFocus={point}
        onPointerLeave={unpoint}
        onBlur={unpoint}
      >
        {water}
        <span class="ways-label">{name}</span>
        <span class="ways-count">{spare === 0 ? ways : `${own} + ${spare}`}</span>
      </a>
    );
  }
  const sharing = domain.runs.filter(({ hold }) => hold === 'pool').length;
  const description =
    owner.kind === 'pool' ? `shared pool of ${sharing}` : MEANINGS.find(([kind]) => kind === owner.kind)?.[1];
  return (
    <span title={`${description}: ${amount}`}>
      {water}
      <span class="hidden">
        {description}, {amount}
      </span>
    </span>
  );
}

export function unpoint(): void {
  pointedRun.value = null;
}
