/** `npm run bench -- policy`: compares how well policies divide a cache that is too small for all of its functions. */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { messageOf } from '../../../../protocols/schema/outcome.ts';
import { loadCounts, loadCurves } from '../eval/load.ts';
import { benchmarkPolicies } from './benchmark.ts';
import { parseOptions, USAGE } from './options.ts';
import { policiesSvg } from './policies-svg.ts';
import { formatRows } from './table.ts';

const SHIPPED = join(import.meta.dirname, '../../../../predictor/data/curves.csv');
const EXIT = { FAILED: 1, USAGE: 2 } as const;

const isTerminal = process.stderr.isTTY === true;
let lastStage = '';
/** Prints progress. On a terminal, one line is rewritten in place. Otherwise, each stage gets one line. */
function progress(what: string): void {
  const [thing = what] = what.split(': ');
  if (isTerminal) process.stderr.write(`\r\x1b[K${what}`);
  else if (thing !== lastStage) process.stderr.write(`${thing}\n`);
  lastStage = thing;
}

async function main(): Promise<number> {
  let options: ReturnType<typeof parseOptions>;
  try {
    options = parseOptions(process.argv.slice(2));
  } catch (error) {
    process.stderr.write(`${messageOf(error)}\n`);
    return EXIT.USAGE;
  }
  if (options === 'help') {
    process.stdout.write(`${USAGE}\n`);
    return 0;
  }
  const { data, svg, json, seed, mixes, folds } = options;
  try {
    const curves = await loadCurves(data ?? SHIPPED);
    const counts = await loadCounts(data ?? SHIPPED).catch((error: unknown) => {
      process.stderr.write(`${messageOf(error)}: streaming functions are identified by their times\n`);
      return [];
    });
    const train = data === null ? null : await loadCurves(SHIPPED);
    const rows = await benchmarkPolicies({ curves, counts, train, folds, seed, mixes }, { progress });
    if (isTerminal) process.stderr.write('\r\x1b[K');
    process.stdout.write(json ? `${JSON.stringify({ seed, mixes, rows }, null, 2)}\n` : formatRows(rows));
    if (svg !== null) await writeFile(svg, policiesSvg(rows));
    return 0;
  } catch (error) {
    process.stderr.write(`${messageOf(error)}\n`);
    return EXIT.FAILED;
  }
}

process.exitCode = await main();
