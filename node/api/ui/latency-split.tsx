/** Where the time of a function's calls went, and how many of them kept their slowdown target. */

import type { FunctionStats } from '../../../client/index.ts';
import { formatShare } from '../../base/lib/format.ts';
import { MANY_MISSES } from '../health/verdict.ts';
import { describeSamples, describeTarget, phaseRows, TARGET_METHOD } from './shared/latency-text.ts';
import { Meter, Section } from './widgets.tsx';

export function LatencySplit({ stats }: { readonly stats: FunctionStats }) {
  const { latency_split: split, max_slowdown: limit, target, total } = stats;
  if (total.calls === 0) return null;
  return (
    <Section title="Time per call" tools={<span class="soft">{describeSamples(split, total.calls)}</span>}>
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
      {(limit !== null || target) && (
        <p class={target && target.missed > MANY_MISSES ? 'mend note' : 'note'}>
          <strong>Slowdown target {limit ?? 'of other versions'}</strong> {describeTarget(target)}.
        </p>
      )}
      {target && (
        <details>
          <summary>How this is estimated</summary>
          {TARGET_METHOD}
        </details>
      )}
    </Section>
  );
}
