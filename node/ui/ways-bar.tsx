/** A last-level cache as a row of cells, one a way; what runs fill of theirs stands in it like water. */

import type { Domain } from '../../client/index.ts';
import { formatBytes, plural } from '../lib/format.ts';
import { addressOf } from './route.ts';
import { ioWays, type Segment, segmentsOf } from './segments.ts';
import { pointedRun, runName } from './state.ts';

const MEANINGS = [
  ['run', 'one run’s'],
  ['filled', 'what it fills'],
  ['counted', 'counted only'],
  ['pool', 'shared pool'],
  ['reserve', 'reserve'],
  ['foreign', 'other programs'],
  ['free', 'free'],
] as const;

/** Of what is there to see. */
export function WaysLegend({ domains }: { readonly domains: readonly Domain[] }) {
  const segments = domains.flatMap(segmentsOf);
  const seen = new Set(segments.map(kindOf));
  if (segments.some(({ filled }) => filled !== null)) seen.add('filled');
  return (
    <ul class="legend" aria-label="What the cells mean">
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
            also devices
          </span>
        </div>
      )}
      {sharing.length > 0 && (
        <p class="ways-sharing">
          In the shared pool:{' '}
          {sharing.map(({ run_id: id }) => (
            <a key={id} href={addressOf('runs', id)}>
              {runName(id)}
            </a>
          ))}
        </p>
      )}
    </div>
  );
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
    const name = runName(runId);
    const own = Math.min(ways, domain.runs.find((run) => run.run_id === runId)?.ways ?? ways);
    const spare = ways - own;
    const holds =
      filled === null ? '' : `, ${formatBytes(Math.round(filled * ways * domain.way_bytes))} filled`;
    const point = () => {
      pointedRun.value = runId;
    };
    return (
      <a
        href={addressOf('runs', runId)}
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
  const said = owner.kind === 'pool' ? `shared by ${plural(sharing, 'run')}` : owner.kind;
  return (
    <span title={`${said}: ${amount}`}>
      {water}
      <span class="hidden">
        {said}, {amount}
      </span>
    </span>
  );
}

export function unpoint(): void {
  pointedRun.value = null;
}
