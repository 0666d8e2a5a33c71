/** Where the time of a function's calls went, and how many of them kept their slowdown target. */
import type { FunctionStats } from '../../../client/index.ts';
import {
  describeSamples,
  describeTarget,
  formatShare,
  phaseRows,
  TARGET_METHOD,
} from './shared/latency-text.ts';
import { Meter } from './widgets.tsx';

/** The outcome is marked as a problem above this share of misses. */
const MANY_MISSES = 0.1;

export function LatencySplit({ stats }: { readonly stats: FunctionStats }) {
  const { latency_split: split, max_slowdown: limit, target, total } = stats;
  if (total.calls === 0) return null;
  return (
    <div class="columns notice">
      <div>
        <p>
          <strong>Time per call</strong> <span class="soft">{describeSamples(split, total.calls)}</span>
        </p>
        {split && (
          <dl class="latency-split">
            {phaseRows(split).map(({ label, time, share }) => (
              <div key={label}>
                <dt>{label}</dt>
                <dd>{time}</dd>
                <dd>
                  <Meter value={share} of={1}>
                    {formatShare(share)}
                  </Meter>
                </dd>
              </div>
            ))}
          </dl>
        )}
      </div>
      {(limit !== null || target) && (
        <div>
          <p class={target && target.missed > MANY_MISSES ? 'mend' : ''}>
            <strong>Slowdown target {limit ?? 'of other versions'}</strong> {describeTarget(target)}.
          </p>
          {target && <p class="soft">{TARGET_METHOD}</p>}
        </div>
      )}
    </div>
  );
}
