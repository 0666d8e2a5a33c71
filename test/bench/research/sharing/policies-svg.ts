/** Plots each policy's throughput against the number of functions in the cache. Pure. */
import {
  columnLabel,
  gridRow,
  legendEntry,
  MARGINS,
  round,
  svgPage,
  WIDTH,
} from '../../../../predictor/svg-page.ts';
import type { Knowledge, Row } from './compare.ts';

interface Line {
  readonly policy: string;
  readonly knows: Knowledge;
  readonly name: string;
  /** The colours for the light and the dark theme. */
  readonly colours: readonly [string, string];
}

/** The baseline policy. The other policies are plotted relative to it. */
const BASE = 'shared LRU';
const LINES: readonly Line[] = [
  { policy: 'oracle', knows: 'truth', name: 'oracle', colours: ['#8a94a3', '#7d8896'] },
  { policy: 'fsched', knows: 'predicted', name: 'fsched, predicted', colours: ['#18794e', '#4fd08f'] },
  { policy: 'KPart', knows: 'truth', name: 'KPart, true curves', colours: ['#0b62b8', '#6cb2ff'] },
  { policy: 'UCP', knows: 'truth', name: 'UCP, true curves', colours: ['#b3400a', '#ff9a5c'] },
  { policy: 'CASY 1-NN', knows: 'predicted', name: 'CASY', colours: ['#8b3fa8', '#d08ae8'] },
  { policy: 'equal shares', knows: 'nothing', name: 'equal shares', colours: ['#7a6a00', '#d8c24a'] },
];

const HEIGHT = 440;
const PLOT = { ...MARGINS, top: 76, bottom: 110 } as const;
/** The spacing of the throughput grid lines. */
const STEP = 0.02;
const LEGEND = { columns: 3, width: 215, line: 22 } as const;

/** The rounding tolerance. */
const TIE = 1e-9;

/** Returns the plot as SVG. `rows` must cover at least two different numbers of functions on a single cache. */
export function policiesSvg(rows: readonly Row[]): string {
  const most = Math.max(...rows.map(({ scenario }) => scenario.classes));
  const own = rows.filter(({ scenario }) => scenario.caches === 1 && scenario.classes === most);
  const base = new Map(
    own.filter(({ policy }) => policy === BASE).map((row) => [row.scenario.functions, row.stp]),
  );
  const columns = [...base.keys()].sort((a, b) => a - b);
  const lines = LINES.map((line) => ({
    ...line,
    points: own
      .filter(({ policy, knows }) => policy === line.policy && knows === line.knows)
      .map(({ scenario, stp }) => ({
        functions: scenario.functions,
        gain: stp / (base.get(scenario.functions) ?? stp) - 1,
      })),
  }));
  const gains = [0, ...lines.flatMap(({ points }) => points.map(({ gain }) => gain))];
  const low = Math.floor(Math.min(...gains) / STEP);
  const high = Math.ceil(Math.max(...gains) / STEP);
  const below = HEIGHT - PLOT.bottom;
  const x = (functions: number): number => {
    const place = columns.indexOf(functions) / Math.max(1, columns.length - 1);
    return round(PLOT.left + 20 + place * (WIDTH - PLOT.left - PLOT.right - 40));
  };
  const y = (gain: number): number =>
    round(below - ((gain / STEP - low) / Math.max(1, high - low)) * (below - PLOT.top));
  const parts = [
    ...Array.from({ length: high - low + 1 }, (_, i) => {
      const gain = (low + i) * STEP;
      const sign = gain > TIE ? '+' : gain < -TIE ? '−' : '';
      return gridRow(y(gain), `${sign}${Math.round(Math.abs(100 * gain))} %`);
    }),
    ...columns.map((functions) => columnLabel(x(functions), below + 18, String(functions))),
    ...lines.map(
      ({ points }, i) =>
        `<path class="line${i}" d="M${points.map(({ functions, gain }) => `${x(functions)},${y(gain)}`).join('L')}"/>`,
    ),
    ...lines.map(({ name }, i) => {
      const left = PLOT.left + (i % LEGEND.columns) * LEGEND.width;
      const line = below + 50 + Math.floor(i / LEGEND.columns) * LEGEND.line;
      return legendEntry(`line${i}`, left, line, name);
    }),
  ];
  return svgPage({
    height: HEIGHT,
    label: 'Throughput by policy and number of functions that share a cache',
    title: 'Throughput of functions that share a cache',
    subtitle: 'throughput (STP) relative to a cache without partitions, by the number of functions in it',
    lines: Object.fromEntries(LINES.map(({ colours }, i) => [`line${i}`, colours])),
    parts,
  });
}
