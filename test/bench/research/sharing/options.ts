/** The command line of `npm run bench -- policy`. */
import { parseArgs } from 'node:util';
import { wholeNumber } from '../eval/options.ts';

export interface CliOptions {
  /** File paths. A null `data` selects the bundled curves, and a null `svg` means that no figure is written. */
  readonly data: string | null;
  readonly svg: string | null;
  readonly json: boolean;
  readonly seed: number;
  readonly mixes: number;
  readonly folds: number;
}

export const USAGE = `npm run bench -- policy [--data FILE.csv] [--seed N] [--mixes N] [--folds N]
                        [--json] [--svg FILE]
Compares the throughput of policies that divide a cache among functions.
  --data      curves to draw functions from (default: the bundled ones):
              name,input_size,cos,exec_time, with the cache in FILE.json beside
              it, and optionally the raw counts in counts.jsonl
  --seed      seed for the mixes, folds and benchmarked sizes (default: 1)
  --mixes     number of mixes per scenario (default: 40)
  --folds     number of cross-validation folds for the model (default: 3)
  --arrivals  simulate whole servers instead; see --arrivals --help
  --json      the figures as JSON
  --svg       draws throughput by the number of functions into this file`;

/** Parses the command line. Throws an error that names the option if an option is invalid. */
export function parseOptions(args: readonly string[]): CliOptions | 'help' {
  const { values } = parseArgs({
    args: [...args],
    options: {
      data: { type: 'string' },
      svg: { type: 'string' },
      json: { type: 'boolean', default: false },
      seed: { type: 'string', default: '1' },
      mixes: { type: 'string', default: '40' },
      folds: { type: 'string', default: '3' },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help) return 'help';
  const { data = null, svg = null, json } = values;
  return {
    data,
    svg,
    json,
    seed: wholeNumber('--seed', values.seed, 0),
    mixes: wholeNumber('--mixes', values.mixes, 1),
    folds: wholeNumber('--folds', values.folds, 2),
  };
}
