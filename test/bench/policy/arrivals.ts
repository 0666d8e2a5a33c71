/** The command line and the tables of `bench:policy --arrivals`. */
import { parseArgs } from 'node:util';
import { wholeNumber } from '../../../predictor/eval/options.ts';
import { domainPerGuarantee, kpart, noPartitions, twoClasses } from './baselines.ts';
import { fsched } from './fsched.ts';
import { hardwarePrograms, shippedPrograms } from './programs.ts';
import { arrivalsOf, SCENARIOS } from './scenarios.ts';
import { simulate } from './simulate.ts';
import { type Summary, summarize, type Trial } from './summary.ts';

const WITHOUT_SCORE = { disabledScores: ['interference'] };
const POLICIES = [
  { name: 'no partitions', create: noPartitions },
  { name: 'two static classes', create: twoClasses },
  { name: 'one domain per guarantee', create: domainPerGuarantee },
  { name: 'KPart', create: kpart },
  { name: 'fsched', create: fsched({ isEnforced: true }) },
  { name: 'fsched, no score', create: fsched({ isEnforced: true, ...WITHOUT_SCORE }) },
  { name: 'fsched, unenforced', create: fsched({ isEnforced: false }) },
  { name: 'fsched, unenforced, no score', create: fsched({ isEnforced: false, ...WITHOUT_SCORE }) },
];

const USAGE = `npm run bench:policy -- --arrivals [options]
Simulates guaranteed and best-effort runs arriving at 32- to 128-core servers.
  --hardware FILE     PBBCache's metrics.csv (default: the shipped functions)
  --scenario PATTERN  only matching scenarios, such as "8x8 .* noisy"
  --policy PATTERN    only matching policies
  --seed N            seed of the arrivals (default: 1)
  --json              print JSON`;

export async function benchmarkArrivals(args: string[]): Promise<void> {
  const { values } = parseArgs({
    args,
    options: {
      arrivals: { type: 'boolean' },
      hardware: { type: 'string' },
      scenario: { type: 'string', default: '' },
      policy: { type: 'string', default: '' },
      seed: { type: 'string', default: '1' },
      json: { type: 'boolean' },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help) return console.log(USAGE);
  const seed = wholeNumber('--seed', values.seed, 0);
  const scenarios = matching(SCENARIOS, '--scenario', values.scenario);
  const policies = matching(POLICIES, '--policy', values.policy);
  const programs = await (values.hardware === undefined
    ? shippedPrograms()
    : hardwarePrograms(values.hardware));
  const trials: (Trial & { readonly scenario: string; readonly policy: string })[] = [];
  for (const scenario of scenarios) {
    process.stderr.write(`${scenario.name}\n`);
    const jobs = arrivalsOf(scenario, programs, seed * SCENARIOS.length + SCENARIOS.indexOf(scenario));
    const reference = await simulate(scenario.server, jobs, noPartitions);
    for (const { name, create } of policies) {
      const runs = create === noPartitions ? reference : await simulate(scenario.server, jobs, create);
      trials.push({ scenario: scenario.name, policy: name, runs, reference });
    }
  }
  const rows = [...scenarios.map(({ name }) => name), 'moderate', 'saturated', 'all'].flatMap((group) => {
    const own = trials.filter(({ scenario }) => group === 'all' || scenario.includes(group));
    return [...Map.groupBy(own, ({ policy }) => policy)].map(([policy, each]) => ({
      scenario: group,
      policy,
      ...summarize(each),
    }));
  });
  console.log(values.json ? JSON.stringify({ seed, rows }, null, 2) : tableOf(rows));
}

function matching<T extends { readonly name: string }>(
  all: readonly T[],
  flag: string,
  pattern: string,
): T[] {
  const found = all.filter(({ name }) => new RegExp(pattern).test(name));
  if (found.length > 0) return found;
  throw new Error(`${flag} ${pattern} matches none of: ${all.map(({ name }) => name).join('; ')}`);
}

function tableOf(
  rows: readonly (Summary & { readonly scenario: string; readonly policy: string })[],
): string {
  const header = [
    'scenario (simulated)',
    'policy',
    'kept',
    'violations',
    'throughput',
    'wait',
    'others wait',
    'and slow by',
  ];
  const lines = rows.map((row) => [
    row.scenario,
    row.policy,
    `${(100 * (1 - row.violations / row.guarantees)).toFixed(1)} %`,
    `${row.violations}/${row.guarantees}`,
    row.throughput.toFixed(3),
    `${row.guaranteedWaitSeconds.toFixed(1)} s`,
    `${row.bestEffortWaitSeconds.toFixed(1)} s`,
    row.bestEffortSlowdown.toFixed(3),
  ]);
  return [header, ...lines]
    .map(([scenario = '', policy = '', ...figures]) =>
      [scenario.padEnd(22), policy.padEnd(28), ...figures.map((cell) => cell.padStart(12))].join(''),
    )
    .join('\n');
}
