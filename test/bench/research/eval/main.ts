/** `npm run research -- eval`: compares the accuracy of the prediction methods. */

import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import process from 'node:process';
import { setImmediate } from 'node:timers/promises';
import type { CurveSet } from '../../../../predictor/curves/types.ts';
import { messageOf } from '../../../../protocols/schema/outcome.ts';
import { placedByAddress } from './by-address.ts';
import { onMachine } from './by-machine.ts';
import { evaluate } from './evaluate.ts';
import { loadCounts, loadCurves } from './load.ts';
import { METHODS } from './methods.ts';
import { type CliOptions, parseOptions, USAGE } from './options.ts';
import { FURTHER_SCENARIOS, MACHINE_SCENARIOS, QUICK_SCENARIOS, SCENARIOS } from './scenarios.ts';
import { formatReport } from './table.ts';

const SHIPPED = join(import.meta.dirname, '../../../../predictor/data/curves.csv');
const EXIT = { FAILED: 1, USAGE: 2, INTERRUPTED: 130 } as const;
/** One press of Ctrl-C can arrive twice: from the terminal and from npm. */
const SAME_PRESS_MS = 400;

interface Input {
  readonly options: CliOptions;
  readonly train: CurveSet | null;
  readonly test: CurveSet;
  readonly truth: CurveSet;
}

/** Parses the command line and loads the curves. With --help, prints the usage and returns null. */
async function readInput(): Promise<Input | null> {
  const options = parseOptions(process.argv.slice(2), METHODS);
  if (options === 'help') {
    process.stdout.write(`${USAGE}\n`);
    return null;
  }
  const path = options.test ?? SHIPPED;
  const test = await loadCurves(path);
  const truth = await truthFor(options, test, path);
  const isCrossed = options.train === null && options.test === null;
  return { options, train: isCrossed ? null : await loadCurves(options.train ?? SHIPPED), test, truth };
}

async function truthFor({ truth, seed }: CliOptions, test: CurveSet, path: string): Promise<CurveSet> {
  if (truth === 'random') return test;
  const counts = await loadCounts(path);
  return truth === 'modulo' ? placedByAddress(counts, test.geometry) : onMachine(counts, test.geometry, seed);
}

async function run({ options, train, test, truth }: Input, signal: AbortSignal): Promise<number> {
  const { methods, seed, folds, quick, json } = options;
  const onMachines = options.truth === 'machine';
  const showsProgress = process.stderr.isTTY === true;
  const report = await evaluate(
    {
      train,
      test,
      truth,
      methods,
      seed,
      folds,
      scenarios: onMachines
        ? MACHINE_SCENARIOS
        : [...(quick ? QUICK_SCENARIOS : SCENARIOS), ...FURTHER_SCENARIOS],
      onMachines,
      leaveOut: quick ? ['functions'] : ['functions', 'sizes'],
      shipped: options.train === null,
    },
    {
      now: () => performance.now() * 1000,
      yieldToEventLoop: () => setImmediate(),
      progress: (what) => showsProgress && process.stderr.write(`\r\x1b[K${what}`),
      signal,
    },
  ).finally(() => showsProgress && process.stderr.write('\r\x1b[K'));
  if (report.rows.length === 0) {
    process.stderr.write(`${[...report.notes, 'nothing is left to judge'].join('; ')}\n`);
    return EXIT.USAGE;
  }
  for (const note of report.notes) process.stderr.write(`warning: ${note}\n`);
  process.stdout.write(json ? `${JSON.stringify(report, null, 2)}\n` : formatReport(report));
  return 0;
}

function onInterrupt(first: () => void): void {
  let firstAtMs: number | null = null;
  for (const name of ['SIGINT', 'SIGTERM'] as const) {
    process.on(name, () => {
      const nowMs = performance.now();
      if (firstAtMs === null) {
        firstAtMs = nowMs;
        first();
      } else if (nowMs - firstAtMs > SAME_PRESS_MS) process.exit(EXIT.INTERRUPTED);
    });
  }
}

async function main(): Promise<number> {
  const interrupt = new AbortController();
  onInterrupt(() => interrupt.abort(new Error('interrupted')));
  let input: Input | null;
  try {
    input = await readInput();
  } catch (error) {
    process.stderr.write(`${messageOf(error)}\n`);
    return EXIT.USAGE;
  }
  try {
    return input === null ? 0 : await run(input, interrupt.signal);
  } catch (error) {
    process.stderr.write(`${messageOf(error)}\n`);
    return interrupt.signal.aborted ? EXIT.INTERRUPTED : EXIT.FAILED;
  }
}

process.exitCode = await main();
