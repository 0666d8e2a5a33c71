/** The options and the table layout that the simulations of whole servers share. */
import { parseArgs } from 'node:util';
import { wholeNumber } from '../research/eval/options.ts';
import { hardwarePrograms, heldOutPrograms, shippedPrograms } from './programs.ts';

interface Named {
  readonly name: string;
}

const OPTIONS = `  --hardware FILE     PBBCache's metrics.csv (default: the shipped functions)
  --held-out          the programs that no model was trained on
  --scenario PATTERN  only matching scenarios, such as "8x8 .* noisy"
  --policy PATTERN    only matching policies
  --without NAME      turn off one of fsched's policies; a wrong name lists them
  --seed N            seed of the arrivals (default: 1)
  --seeds N           also the following seeds, N in all (default: 1)
  --json              print JSON`;

/** Parses the command line and returns the options. Returns null if it printed the help instead. */
export async function readOptions<Policy extends Named, Scenario extends Named>(
  args: string[],
  usage: string,
  all: readonly Policy[],
  allScenarios: readonly Scenario[],
) {
  const { values } = parseArgs({
    args,
    options: {
      arrivals: { type: 'boolean' },
      calls: { type: 'boolean' },
      nodes: { type: 'boolean' },
      costs: { type: 'boolean' },
      smt: { type: 'boolean' },
      rogue: { type: 'boolean' },
      seconds: { type: 'string' },
      hardware: { type: 'string' },
      'held-out': { type: 'boolean' },
      scenario: { type: 'string', default: '' },
      policy: { type: 'string', default: '' },
      seed: { type: 'string', default: '1' },
      seeds: { type: 'string', default: '1' },
      variation: { type: 'string' },
      without: { type: 'string', multiple: true },
      json: { type: 'boolean' },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help) {
    console.log(`${usage}\n${OPTIONS}`);
    return null;
  }
  if ((values.costs || values.rogue || values.smt || values.seconds) && !values.calls)
    throw new Error('--costs, --rogue, --smt and --seconds need --calls');
  if (values['held-out'] && values.hardware !== undefined)
    throw new Error('--held-out and --hardware both select the programs; use only one');
  const seed = wholeNumber('--seed', values.seed, 0);
  const variation =
    values.variation === undefined ? null : wholeNumber('--variation', values.variation, 0) / 100;
  if (variation !== null && (values.calls || values.nodes || variation > 0.5))
    throw new Error('--variation needs --arrivals, and is at most 50');
  const scenarios = matching(allScenarios, '--scenario', values.scenario);
  const policies = matching(all, '--policy', values.policy);
  const recordedPrograms = values['held-out'] ? heldOutPrograms : shippedPrograms;
  const programs = await (values.hardware === undefined
    ? recordedPrograms()
    : hardwarePrograms(values.hardware));
  return {
    seed,
    seeds: Array.from({ length: wholeNumber('--seeds', values.seeds, 1) }, (_, at) => seed + at),
    variation,
    scenarios,
    policies,
    programs,
    seconds: wholeNumber('--seconds', values.seconds ?? '60', 1),
    isJson: values.json === true,
    hasCosts: values.costs === true,
    hasSmt: values.smt === true,
    hasRogues: values.rogue === true,
  };
}

function matching<T extends Named>(all: readonly T[], flag: string, pattern: string): T[] {
  const found = all.filter(({ name }) => new RegExp(pattern).test(name));
  if (found.length > 0) return found;
  throw new Error(`${flag} ${pattern} matches none of: ${all.map(({ name }) => name).join('; ')}`);
}

/** The lowest and highest percentage of any seed. */
export function rangeBySeed<Trial extends { readonly seed: number }>(
  trials: readonly Trial[],
  shareOf: (trials: readonly Trial[]) => number,
): string {
  const shares = [...Map.groupBy(trials, ({ seed }) => seed).values()].map((own) => 100 * shareOf(own));
  return `${Math.min(...shares).toFixed(0)} to ${Math.max(...shares).toFixed(0)}`;
}

/** Formats a table whose lines each have a scenario, a policy and figures. */
export const formatTable = (lines: readonly (readonly string[])[]): string =>
  lines
    .map(([scenario = '', policy = '', ...figures]) =>
      [scenario.padEnd(22), policy.padEnd(34), ...figures.map((cell) => cell.padStart(12))].join(''),
    )
    .join('\n');
