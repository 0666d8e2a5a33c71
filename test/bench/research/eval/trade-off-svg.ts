/**
 * Plots the share of choices that meet the slowdown target against the ways used, for each `ChoiceOptions.risk`. Pure.
 */
import {
  columnLabel,
  gridRow,
  legendEntry,
  MARGINS,
  round,
  svgPage,
  WIDTH,
} from '../../../../predictor/svg-page.ts';

interface TradeOff {
  /** See `ChoiceOptions.risk`. */
  readonly risk: number;
  /** The share of choices that meet the slowdown target. */
  readonly within: number;
  /** The chosen number of cache ways, divided by the smallest number that meets the slowdown target. */
  readonly waysRatio: number;
}

interface TradeOffPicture {
  readonly lines: readonly { readonly name: string; readonly points: readonly TradeOff[] }[];
  /** The value of `risk` that the daemon uses. */
  readonly chosen: number;
}

const HEIGHT = 420;
const PLOT = { ...MARGINS, top: 76, bottom: 88 } as const;
const COLOURS: readonly (readonly [string, string])[] = [
  ['#18794e', '#4fd08f'],
  ['#0b62b8', '#6cb2ff'],
  ['#b3400a', '#ff9a5c'],
];
/** The spacing of the grid lines. */
const STEP = { within: 0.02, ways: 0.1 } as const;

export function tradeOffSvg({ lines, chosen }: TradeOffPicture): string {
  const points = lines.flatMap((line) => line.points);
  const rows = gridOf(
    points.map(({ within }) => within),
    STEP.within,
  );
  const columns = gridOf(
    points.map(({ waysRatio }) => waysRatio),
    STEP.ways,
  );
  const below = HEIGHT - PLOT.bottom;
  const shareOf = (value: number, grid: readonly number[]): number => {
    const first = grid[0] ?? 0;
    const last = grid.at(-1) ?? 1;
    return (value - first) / (last - first);
  };
  const x = (ratio: number): number =>
    round(PLOT.left + shareOf(ratio, columns) * (WIDTH - PLOT.left - PLOT.right));
  const y = (within: number): number => round(below - shareOf(within, rows) * (below - PLOT.top));
  const parts = [
    ...rows.map((within) => gridRow(y(within), `${Math.round(100 * within)} %`)),
    ...columns.map((ratio) => columnLabel(x(ratio), below + 18, `${ratio.toFixed(1)}×`)),
    ...lines.map(({ points: own }, i) => {
      const path = own.map(({ waysRatio, within }) => `${x(waysRatio)},${y(within)}`);
      return `<path class="line${i}" d="M${path.join('L')}"/>`;
    }),
    ...lines.flatMap(({ points: own }, i) =>
      own.map(
        ({ risk, waysRatio, within }) =>
          `<circle class="line${i}" fill="none" stroke-width="2" cx="${x(waysRatio)}" cy="${y(within)}" r="${risk === chosen ? 7 : 2}"/>` +
          `<text class="soft" x="${x(waysRatio) + 6}" y="${Math.min(y(within) + 16, below - 3)}">${risk}</text>`,
      ),
    ),
    ...lines.map(({ name }, i) => {
      const left = PLOT.left + i * 215;
      const line = below + 48;
      return legendEntry(`line${i}`, left, line, name);
    }),
  ];
  return svgPage({
    height: HEIGHT,
    label: 'Share of choices that are fast enough against the ways that they take',
    title: 'What a run that is too slow counts for, in caches',
    subtitle:
      'choices within 5 % of the full cache, by ways relative to the fewest that do; in use: the rings',
    lines: Object.fromEntries(COLOURS.map((colours, i) => [`line${i}`, colours])),
    parts,
  });
}

/** The consecutive multiples of `step` that enclose all values. */
function gridOf(values: readonly number[], step: number): number[] {
  const first = Math.floor(Math.min(...values) / step);
  const last = Math.max(first + 1, Math.ceil(Math.max(...values) / step));
  return Array.from({ length: last - first + 1 }, (_, i) => (first + i) * step);
}
