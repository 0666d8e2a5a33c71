/** Plots the cumulative distribution of the time without accepted writes after a fault. Pure. */

import { svgPage } from '../../../predictor/svg-page.ts';
import { quantile } from '../../bench/statistics.ts';
import type { Result } from './results.ts';

const WIDTH = 720;
const HEIGHT = 450;
const PLOT = { left: 64, right: 24, top: 70, bottom: 130 } as const;
const TICKS_MS = [10, 20, 50, 100, 200, 500, 1000, 2000, 5000] as const;
const SHOWN = [
  { scenario: 'calm', label: 'nothing', colours: ['#6f6f6f', '#a0a0a0'] },
  { scenario: 'rolling', label: 'planned stop', colours: ['#18794e', '#4fd08f'] },
  { scenario: 'kill', label: 'kill -9', colours: ['#0b62b8', '#6cb2ff'] },
  { scenario: 'cut', label: 'link cut, silently', colours: ['#b3400a', '#ff9a5c'] },
] as const satisfies readonly {
  readonly scenario: Result['scenario'];
  readonly label: string;
  readonly colours: readonly [string, string];
}[];

const round = (value: number): number => Math.round(value * 10) / 10;
const bottom = HEIGHT - PLOT.bottom;

function x(ms: number): number {
  const from = Math.log(TICKS_MS[0]);
  const to = Math.log(TICKS_MS[TICKS_MS.length - 1] ?? 1);
  const share = Math.min(1, Math.max(0, (Math.log(ms) - from) / (to - from)));
  return round(PLOT.left + share * (WIDTH - PLOT.left - PLOT.right));
}
const y = (share: number): number => round(bottom - share * (bottom - PLOT.top));

/** Returns the SVG path of the cumulative distribution of `gapsMs`, with one step per trial. */
function curve(gapsMs: readonly number[]): string {
  const sorted = gapsMs.toSorted((left, right) => left - right);
  return `M${x(0)},${y(0)}${sorted.map((ms, at) => `H${x(ms)}V${y((at + 1) / sorted.length)}`).join('')}`;
}

export function failoverSvg(results: readonly Result[]): string {
  const fewest = Math.min(...results.map(({ nodes }) => nodes));
  const parts = [
    ...[0, 0.25, 0.5, 0.75, 1].map(
      (share) =>
        `<line class="grid" x1="${PLOT.left}" x2="${WIDTH - PLOT.right}" y1="${y(share)}" y2="${y(share)}"/>` +
        `<text class="soft" text-anchor="end" x="${PLOT.left - 8}" y="${y(share) + 4}">${share * 100} %</text>`,
    ),
    ...TICKS_MS.map(
      (ms) =>
        `<text class="soft" text-anchor="middle" x="${x(ms)}" y="${bottom + 18}">${ms < 1000 ? `${ms} ms` : `${ms / 1000} s`}</text>`,
    ),
  ];
  const played = SHOWN.filter(({ scenario }) => results.some((result) => result.scenario === scenario));
  for (const [row, { scenario, label }] of played.entries()) {
    const medians: string[] = [];
    for (const { nodes, gapsMs } of results.filter((result) => result.scenario === scenario)) {
      const style = `${scenario}${nodes > fewest ? ' more' : ''}`;
      parts.push(`<path class="${style}" d="${curve(gapsMs)}"/>`);
      medians.push(`${nodes} nodes ${quantile(gapsMs, 0.5).toFixed(0)} ms (${gapsMs.length} trials)`);
    }
    const at = bottom + 44 + row * 20;
    parts.push(
      `<path class="${scenario}" d="M${PLOT.left},${at - 4}h24"/>`,
      `<text x="${PLOT.left + 32}" y="${at}">${label}<tspan class="soft" x="${PLOT.left + 170}">median: ${medians.join(', ')}</tspan></text>`,
    );
  }
  const legend = results.some(({ nodes }) => nodes > fewest) ? '; dashed: the larger cluster' : '';
  return svgPage({
    width: WIDTH,
    height: HEIGHT,
    label: 'Share of the trials in which writes were accepted again, by the time since the master was lost',
    title: 'Time without writes after losing the master',
    subtitle: `share of trials in which writes have resumed, by time${legend}`,
    lines: Object.fromEntries(SHOWN.map(({ scenario, colours }) => [scenario, colours])),
    parts,
  });
}
