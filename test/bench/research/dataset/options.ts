/** The command line of the dataset tool. */
import { parseArgs } from 'node:util';

export interface DatasetOptions {
  /** The functions to measure, or null to measure all functions. */
  readonly only: readonly string[] | null;
  readonly out: string;
  readonly jobs: number;
}

export const USAGE = `npm run research -- dataset [--only NAME[,NAME]] [--out DIR] [--jobs N]
  --only  measure these functions only; needs --out, so that the whole dataset is not replaced by a part of it
  --out   where the tables go (default: predictor/data)
  --jobs  how many points are measured at a time (default: one per core)`;

/** Parses the command line. Throws an error that names the flag if a flag is invalid. */
export function parseOptions(
  args: readonly string[],
  defaults: { readonly out: string; readonly jobs: number },
): DatasetOptions | 'help' {
  const { values } = parseArgs({
    args: [...args],
    options: {
      only: { type: 'string' },
      out: { type: 'string' },
      jobs: { type: 'string' },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help) return 'help';
  const jobs = values.jobs === undefined ? defaults.jobs : Number(values.jobs);
  if (!Number.isSafeInteger(jobs) || jobs < 1)
    throw new Error(`--jobs ${values.jobs} is not a positive integer`);
  const only = values.only?.split(',').filter((name) => name !== '') ?? null;
  if (only !== null && values.out === undefined) throw new Error('--only needs --out');
  return { only, out: values.out ?? defaults.out, jobs };
}
