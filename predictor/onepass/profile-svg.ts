/** Plots a program's slowdown against the cache size, with one line per input size. Pure. */
import { columnLabel, gridRow, legendEntry, MARGINS, round, svgPage, WIDTH } from '../svg-page.ts';
import type { CacheGeometry } from '../types.ts';
import type { ProfileSummary } from './profile-summary.ts';

const HEIGHT = 420;
const PLOT = { ...MARGINS, top: 76, bottom: 88 } as const;
/** The y axis extends at least to this slowdown, so that a flat curve looks flat. */
const MIN_AXIS_TOP = 1.2;
const COLOURS: readonly (readonly [string, string])[] = [
  ['#0b62b8', '#6cb2ff'],
  ['#b3400a', '#ff9a5c'],
  ['#18794e', '#4fd08f'],
  ['#7a3db8', '#c79bff'],
  ['#8a6d00', '#e0c04a'],
];
const MAX_WAY_LINES = 20;

export interface ProfilePicture {
  readonly title: string;
  readonly cache: CacheGeometry;
  readonly summaries: readonly ProfileSummary[];
}

export function profileSvg({ title, cache, summaries }: ProfilePicture): string {
  const sizes = summaries.flatMap(({ curve }) => curve.map(({ bytes }) => bytes));
  const smallest = Math.min(...sizes);
  const largest = Math.max(...sizes);
  const top = Math.max(MIN_AXIS_TOP, ...summaries.map(({ curve }) => curve[0]?.slowdown ?? 1));
  const below = HEIGHT - PLOT.bottom;
  const x = (bytes: number): number => {
    const share = Math.log(bytes / smallest) / Math.log(largest / smallest);
    return round(PLOT.left + share * (WIDTH - PLOT.left - PLOT.right));
  };
  const y = (slowdown: number): number => round(below - ((slowdown - 1) / (top - 1)) * (below - PLOT.top));
  const rows = [0, 0.25, 0.5, 0.75, 1].map((share) => 1 + share * (top - 1));
  const doublings = Array.from({ length: 40 }, (_, i) => 2 ** i).filter(
    (bytes) => bytes >= smallest && bytes <= largest,
  );
  const every = Math.ceil(cache.ways / MAX_WAY_LINES);
  const ways = Array.from({ length: cache.ways }, (_, i) => i + 1).filter((count) => count % every === 0);
  const parts = [
    ...rows.map((slowdown) => gridRow(y(slowdown), `${slowdown.toFixed(2)}×`)),
    ...doublings.map((bytes) => columnLabel(x(bytes), below + 18, short(bytes))),
    ...ways.map(
      (count) =>
        `<line class="grid" x1="${x(count * cache.wayBytes)}" x2="${x(count * cache.wayBytes)}" y1="${PLOT.top}" y2="${below}"/>`,
    ),
    `<text class="soft" text-anchor="end" x="${x(cache.ways * cache.wayBytes)}" y="${PLOT.top - 6}">${cache.ways} ways of this machine</text>`,
    ...summaries.map(({ curve }, i) => {
      const points = curve.map(({ bytes, slowdown }) => `${x(bytes)},${y(slowdown)}`);
      return `<path class="size${i % COLOURS.length}" d="M${points.join('L')}"/>`;
    }),
    ...summaries.map(({ inputSize }, i) => {
      if (inputSize === null) return '';
      const left = PLOT.left + (i % 4) * 160;
      const line = below + 44 + Math.floor(i / 4) * 18;
      return legendEntry(`size${i % COLOURS.length}`, left, line, `size ${inputSize}`);
    }),
  ];
  return svgPage({
    height: HEIGHT,
    label: `${title}: slowdown with less cache`,
    title,
    subtitle: 'slowdown by cache size, relative to an unlimited cache',
    lines: Object.fromEntries(COLOURS.map((colours, i) => [`size${i}`, colours])),
    parts,
  });
}

function short(bytes: number): string {
  const units = ['', 'K', 'M', 'G'];
  const unit = Math.min(3, Math.floor(Math.log2(bytes) / 10));
  return `${bytes / 1024 ** unit}${units[unit]}`;
}
