/**
 * Simulates a day of a large cluster in virtual time. The same seed gives the same figures.
 *
 *     npm run simulate -- cluster [--nodes 1000] [--hours 24] [--seed 1] [--load 0.7] [--queue 1024]
 *       [--faults KINDS] [--json] [--svg FILE]
 *
 * `--nodes` takes comma-separated sizes, which are simulated in turn and plotted together. `--faults` takes the kinds
 * in `day.ts`, or `all`.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { loadCurves } from '../../../bench/research/eval/load.ts';
import { type DayResult, FAULTS, type Fault, simulateDay } from './day.ts';
import { growthSvg } from './growth-svg.ts';

const CURVES = join(import.meta.dirname, '../../../../predictor/data/curves.csv');
const MAX_NODES = 100_000;

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '1000' },
    hours: { type: 'string', default: '24' },
    seed: { type: 'string', default: '1' },
    load: { type: 'string', default: '0.7' },
    queue: { type: 'string', default: '1024' },
    faults: { type: 'string', default: '' },
    json: { type: 'boolean', default: false },
    svg: { type: 'string' },
  },
});

function refuse(name: string, wanted: string, text: string): never {
  console.error(`--${name} wants ${wanted}, not ${JSON.stringify(text)}`);
  process.exit(2);
}

function number(name: string, text: string, most: number, isWhole = true): number {
  const value = Number(text);
  if (value > 0 && value <= most && (!isWhole || Number.isInteger(value))) return value;
  return refuse(name, `a ${isWhole ? 'whole ' : ''}number above 0 and up to ${most}`, text);
}

function faultsOf(text: string): readonly Fault[] {
  if (text === 'all') return FAULTS;
  return text
    .split(',')
    .filter((kind) => kind !== '')
    .map(
      (kind) =>
        FAULTS.find((known) => known === kind) ??
        refuse('faults', `all, or some of ${FAULTS.join(',')}`, text),
    );
}

const percent = (share: number): string => `${(100 * share).toFixed(1)} %`;
const seconds = (ms: number): string => `${(ms / 1000).toFixed(ms < 10_000 ? 3 : 0)} s`;

function rowsOf(result: DayResult): readonly (readonly [string, string])[] {
  const { submitted, succeeded, refused, timedOut, givenUp, lost, repeated, waitMs, slowdown, gossip } =
    result;
  return [
    [
      'runs',
      `${submitted} submitted, ${succeeded} succeeded, ${refused} refused, ${timedOut} timed out, ${givenUp} given up, ${lost} lost`,
    ],
    ['attempts that came to nothing', `${repeated}`],
    ['in use', `${percent(result.waysInUse)} of the ways, ${percent(result.cpusInUse)} of the CPUs`],
    ['wait', `median ${seconds(waitMs.median)}, p99 ${seconds(waitMs.p99)}, at most ${seconds(waitMs.most)}`],
    [
      'slower than with the whole cache',
      `median ${slowdown.median.toFixed(2)} x, p99 ${slowdown.p99.toFixed(2)} x`,
    ],
    ['longest queue', `${result.longestQueue}`],
    ['fairness between tenants', result.fairness.toFixed(3)],
    [
      'gossip received per node',
      `${gossip.messagesPerSecond.toFixed(0)} messages and ${(gossip.bytesPerSecond / 1024).toFixed(1)} KiB a second`,
    ],
  ];
}

const options = {
  hours: number('hours', values.hours, 24 * 7, false),
  seed: number('seed', values.seed, Number.MAX_SAFE_INTEGER),
  load: number('load', values.load, 10, false),
  queueLimit: number('queue', values.queue, 1_000_000),
  faults: faultsOf(values.faults),
};
const sizes = values.nodes.split(',').map((text) => number('nodes', text, MAX_NODES));
const curves = await loadCurves(CURVES);
const results: DayResult[] = [];
for (const nodes of sizes) {
  const progress = (hours: number): void => {
    if (process.stderr.isTTY) process.stderr.write(`\r\x1b[K${nodes} nodes: ${hours.toFixed(2)} h`);
  };
  const result = await simulateDay({ ...options, nodes }, { curves, progress });
  if (process.stderr.isTTY) process.stderr.write('\r\x1b[K');
  results.push(result);
  if (values.json) continue;
  console.log(`${nodes} nodes, ${options.hours} hours, seed ${options.seed}`);
  for (const [what, told] of rowsOf(result)) console.log(`  ${what.padEnd(34)}${told}`);
}
if (values.json) console.log(JSON.stringify(results, null, 2));
if (values.svg !== undefined) await writeFile(values.svg, growthSvg(results));
process.exit(results.some(({ lost }) => lost > 0) ? 1 : 0);
