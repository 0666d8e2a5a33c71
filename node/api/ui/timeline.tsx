/** The timeline of cache allocations. */

import { useState } from 'preact/hooks';
import type { Run } from '../../../client/index.ts';
import { formatSeconds, plural } from '../../base/lib/format.ts';
import { isBad } from '../health/run-state.ts';
import { runLabel } from './function-names.ts';
import { STATE_WORDS, StateMark } from './marks.tsx';
import { addressOf } from './route.ts';
import { cluster, nodeName, now, pointedRun, runsById } from './state.ts';
import { allocatedShare, type Bar, laneKey, layOut, ticksOf } from './timeline-layout.ts';
import { unpoint } from './ways-bar.tsx';
import { formatClock } from './widgets.tsx';

const SPANS = [
  ['1 min', 60],
  ['5 min', 300],
  ['15 min', 900],
  ['1 h', 3600],
] as const;
const MAX_TICKS = 5;
/** A label beyond this share of the axis would be cut off. */
const LAST_TICK = 0.85;
/**
 * The maximum height of one cache's row. Runs that share cache ways can stack higher than the cache has ways, and the
 * row is then scaled down.
 */
const MAX_LANE_PIXELS = 120;
/** The height of one cache way in pixels. It shrinks as the number of timeline rows grows. */
const wayHeight = (lanes: number): number => (lanes <= 4 ? 5 : lanes <= 12 ? 3 : 2);
/** The minimum height and share of the width at which a bar gets a label. */
const LABEL = { pixels: 15, share: 0.045 };

export interface TimelineProps {
  readonly runs: readonly Run[];
  readonly title: string;
}

export function Timeline({ runs, title }: TimelineProps) {
  const [seconds, setSeconds] = useState(60);
  const window = { fromMs: now.value - seconds * 1000, toMs: now.value };
  const domainWays = new Map(
    (cluster.value?.members ?? []).flatMap(({ id, llc }) =>
      llc.map((domain) => [laneKey(id, domain.id), domain.ways] as const),
    ),
  );
  const lanes = layOut(runs, domainWays, window);
  const at = (ms: number): number => (ms - window.fromMs) / (window.toMs - window.fromMs);
  const pixels = wayHeight(lanes.length);
  return (
    <section class="timeline" aria-labelledby="timeline-title">
      <div class="title-row">
        <h2 id="timeline-title">{title}</h2>
        <fieldset class="choice">
          <legend class="hidden">Time range</legend>
          {SPANS.map(([label, value]) => (
            <label key={value}>
              <input
                type="radio"
                name="span"
                checked={seconds === value}
                onChange={() => setSeconds(value)}
              />
              {label}
            </label>
          ))}
        </fieldset>
      </div>
      {lanes.map(({ key, height, bars }) => (
        <div class="lane" key={key}>
          <p class="soft">{laneName(key)}</p>
          <ul
            style={{ blockSize: `${Math.min(MAX_LANE_PIXELS, height * pixels)}px` }}
            aria-label={`Runs on ${laneName(key)}`}
          >
            {bars.map((bar) => (
              <Block
                key={bar.run.run_id}
                bar={bar}
                at={at}
                pixels={Math.min(pixels, MAX_LANE_PIXELS / height)}
              />
            ))}
          </ul>
          <p class="lent">
            <strong>{Math.round(100 * allocatedShare(bars, domainWays.get(key) ?? 1, window))}%</strong>{' '}
            <span class="soft">allocated</span>
          </p>
        </div>
      ))}
      <div class="lane axis" aria-hidden="true">
        <p />
        <div>
          {ticksOf(window, MAX_TICKS)
            .filter((ms) => at(ms) <= LAST_TICK)
            .map((ms) => (
              <span key={ms} style={{ insetInlineStart: `${100 * at(ms)}%` }}>
                {formatClock(ms)}
              </span>
            ))}
        </div>
      </div>
      <Pointed />
    </section>
  );
}

function laneName(key: string): string {
  const [node = '', domain] = key.split('/');
  const many = (cluster.value?.members.find(({ id }) => id === node)?.llc.length ?? 0) > 1;
  return many ? `${nodeName(node)}, LLC ${domain}` : nodeName(node);
}

interface BlockProps {
  readonly bar: Bar<Run>;
  readonly at: (ms: number) => number;
  readonly pixels: number;
}

function Block({ bar: { run, fromMs, toMs, level }, at, pixels }: BlockProps) {
  const share = at(toMs) - at(fromMs);
  const hasLabel = run.ways * pixels >= LABEL.pixels && share >= LABEL.share;
  const point = () => {
    pointedRun.value = run.run_id;
  };
  const looks = run.finished_at === null ? 'going' : isBad(run.state) ? 'bad' : 'done';
  return (
    <li
      style={{
        insetInlineStart: `${100 * at(fromMs)}%`,
        inlineSize: `${100 * share}%`,
        insetBlockEnd: `${level * pixels}px`,
        blockSize: `${run.ways * pixels}px`,
      }}
    >
      <a
        href={addressOf('runs', run.run_id)}
        class={`${looks} ${pointedRun.value === run.run_id ? 'pointed' : ''}`}
        aria-label={sentenceOf(run)}
        tabIndex={-1}
        onPointerEnter={point}
        onPointerLeave={unpoint}
      >
        {hasLabel ? runLabel(run) : ''}
      </a>
    </li>
  );
}

const sentenceOf = (run: Run): string => {
  const { input_size: size, ways, node, state, assigned_at, finished_at } = run;
  const took =
    assigned_at === null
      ? null
      : (finished_at === null ? now.value : Date.parse(finished_at)) - Date.parse(assigned_at);
  return [
    `${runLabel(run)}, size ${size.toLocaleString('en')}`,
    node === null ? null : `${plural(ways, 'way')} on ${nodeName(node)}`,
    took === null ? null : formatSeconds(Math.max(0, took) / 1000),
    STATE_WORDS[state],
  ]
    .filter((part) => part !== null)
    .join(' · ');
};

/** Describes the run under the pointer, or else explains the chart. */
function Pointed() {
  const run = runsById.value.get(pointedRun.value ?? '');
  if (run === undefined)
    return (
      <p class="caption soft">
        Each block is a run: its height is its cache ways, its width is its duration. Instances are not shown.
      </p>
    );
  return (
    <p class="caption">
      <StateMark state={run.state} /> {sentenceOf(run)}
    </p>
  );
}
