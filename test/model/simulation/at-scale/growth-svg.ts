/** Plots the simulation's results against the number of nodes, with one panel per metric. Pure. */
import { svgPage } from '../../../../predictor/svg-page.ts';
import type { DayResult } from './day.ts';

const WIDTH = 720;
const PANEL = { top: 84, height: 74, gap: 44, left: 190, right: 90 } as const;

interface Panel {
  readonly name: string;
  readonly label: string;
  readonly colours: readonly [string, string];
  readonly of: (result: DayResult) => number;
  readonly text: (value: number) => string;
}

const PANELS: readonly Panel[] = [
  {
    name: 'ways',
    label: 'ways in use',
    colours: ['#0b62b8', '#6cb2ff'],
    of: ({ waysInUse }) => 100 * waysInUse,
    text: (value) => `${value.toFixed(0)} %`,
  },
  {
    name: 'wait',
    label: 'queue time, p99',
    colours: ['#b3400a', '#ff9a5c'],
    of: ({ waitMs }) => waitMs.p99 / 1000,
    text: (value) => `${value.toFixed(1)} s`,
  },
  {
    name: 'gossip',
    label: 'gossip received per node',
    colours: ['#18794e', '#4fd08f'],
    of: ({ gossip }) => gossip.bytesPerSecond / 1024,
    text: (value) => `${value.toFixed(1)} KiB/s`,
  },
];

const round = (value: number): number => Math.round(value * 10) / 10;

export function growthSvg(results: readonly DayResult[]): string {
  const sorted = results.toSorted((one, other) => one.nodes - other.nodes);
  const least = Math.log(sorted[0]?.nodes ?? 1);
  const most = Math.log(sorted.at(-1)?.nodes ?? 1);
  const x = ({ nodes }: DayResult): number => {
    const share = most === least ? 0 : (Math.log(nodes) - least) / (most - least);
    return round(PANEL.left + share * (WIDTH - PANEL.left - PANEL.right));
  };
  const parts = PANELS.flatMap(({ name, label, of, text }, row) => {
    const bottom = PANEL.top + row * (PANEL.height + PANEL.gap) + PANEL.height;
    const highest = Math.max(...sorted.map(of)) || 1;
    const y = (result: DayResult): number => round(bottom - (of(result) / highest) * PANEL.height);
    const points = sorted.map((result) => `${x(result)},${y(result)}`).join('L');
    return [
      `<line class="grid" x1="${PANEL.left}" x2="${WIDTH - PANEL.right}" y1="${bottom}" y2="${bottom}"/>`,
      `<text x="20" y="${bottom - PANEL.height / 2}">${label}</text>`,
      `<path class="${name}" d="M${points}"/>`,
      ...sorted.map(
        (result) =>
          `<text class="soft" text-anchor="middle" x="${x(result)}" y="${y(result) - 8}">${text(of(result))}</text>`,
      ),
    ];
  });
  const foot = PANEL.top + PANELS.length * (PANEL.height + PANEL.gap) - PANEL.gap / 2;
  const ticks = sorted.map(
    (result) =>
      `<text class="soft" text-anchor="middle" x="${x(result)}" y="${foot}">${result.nodes.toLocaleString('en')} nodes</text>`,
  );
  return svgPage({
    width: WIDTH,
    height: foot + 24,
    label: 'Ways in use, how long runs wait, and gossip, by the number of nodes',
    title: 'Scaling with cluster size',
    subtitle: 'simulated; the same load for each node',
    lines: Object.fromEntries(PANELS.map(({ name, colours }) => [name, colours])),
    parts: [...parts, ...ticks],
  });
}
