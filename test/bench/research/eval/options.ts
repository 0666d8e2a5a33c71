/** The command line of the evaluation. */
import { parseArgs } from 'node:util';
import type { Method } from './method.ts';

/**
 * The true curves that answers are scored against: random page placement, as in benchmarks; placement by address; or
 * machines on which each function has its own miss cost.
 */
const TRUTHS = ['random', 'modulo', 'machine'] as const;
export type TruthName = (typeof TRUTHS)[number];

export interface CliOptions {
  /** File paths. Null selects the bundled curves. */
  readonly train: string | null;
  readonly test: string | null;
  readonly json: boolean;
  readonly quick: boolean;
  readonly truth: TruthName;
  readonly folds: number | 'all';
  readonly seed: number;
  readonly methods: readonly Method[];
}

export const USAGE = `npm run research -- eval [--train FILE.csv] [--test FILE.csv] [--json]
                          [--quick] [--folds N|all] [--seed N]
                          [--methods NAME[,NAME]] [--truth random|modulo|machine]
Evaluates methods that predict a function's cache need, on functions that they have not seen.

  (no files)  cross-validate on the bundled curves, leaving out functions and then input sizes
  --train     training curves (default: the bundled ones)
  --test      test curves (default: the bundled ones); their functions are excluded from training.
              Both files have the columns name,input_size,cos,exec_time. FILE.json describes the
              cache (default: {"geometry": {"ways": 16, "wayBytes": 131072}})
  --json      print the report as JSON, with all confidence intervals
  --quick     only 3-point and one-pass benchmarks, 3 folds, and no left-out sizes
  --folds     folds for methods that are slow to train; all: one per function (default: 10)
  --seed      seed for the folds, pairs of sizes and confidence intervals (default: 1)
  --methods   evaluate only these methods
  --truth     the true curves: random (default) for random page placement, as in real memory;
              modulo for placement by address, as in cachegrind; machine for a different miss
              cost per function. The last two need counts.jsonl beside the test curves`;

/** Parses the command line. Throws an error that names the option if an option is invalid. */
export function parseOptions(args: readonly string[], known: readonly Method[]): CliOptions | 'help' {
  const { values } = parseArgs({
    args: [...args],
    options: {
      train: { type: 'string' },
      test: { type: 'string' },
      json: { type: 'boolean', default: false },
      quick: { type: 'boolean', default: false },
      folds: { type: 'string' },
      seed: { type: 'string', default: '1' },
      methods: { type: 'string' },
      truth: { type: 'string', default: 'random' },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help) return 'help';
  const { train = null, test = null, json, quick } = values;
  return {
    train,
    test,
    json,
    quick,
    folds: foldsOf(values.folds ?? (quick ? '3' : '10')),
    seed: wholeNumber('--seed', values.seed, 0),
    methods: methodsOf(values.methods, known),
    truth: truthNamed(values.truth),
  };
}

function truthNamed(name: string): TruthName {
  const truth = TRUTHS.find((each) => each === name);
  if (truth === undefined) throw new Error(`--truth ${name}: expected one of ${TRUTHS.join(', ')}`);
  return truth;
}

const foldsOf = (text: string): number | 'all' => (text === 'all' ? text : wholeNumber('--folds', text, 2));

/**
 * Parses a flag's value as an integer of at least `least`. Otherwise throws an error that names the flag and the
 * bound.
 */
export function wholeNumber(flag: string, text: string, least: number): number {
  const value = text.trim() === '' ? Number.NaN : Number(text);
  if (Number.isSafeInteger(value) && value >= least) return value;
  throw new Error(`${flag} ${text} is not an integer of at least ${least}`);
}

function methodsOf(text: string | undefined, known: readonly Method[]): readonly Method[] {
  const names = text?.split(',').map((name) => name.trim());
  const unknown = names?.find((name) => !known.some((method) => method.name === name));
  if (unknown !== undefined) {
    throw new Error(`--methods ${unknown}: expected one of ${known.map(({ name }) => name).join(', ')}`);
  }
  return known.filter(({ name }) => names?.includes(name) ?? true);
}
