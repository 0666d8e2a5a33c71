/** The policies and the tables of `npm run bench -- policy --arrivals`. */
import { domainPerGuarantee, fixedSplit, kpart, noPartitions } from './baselines.ts';
import { formatTable, rangeBySeed, readOptions } from './command-line.ts';
import { fsched } from './fsched.ts';
import { arrivalsOf, SCENARIOS } from './scenarios.ts';
import { simulate } from './simulate.ts';
import { type Summary, summarize, type Trial } from './summary.ts';

const WITHOUT_SCORE = { disabledScores: ['interference'] };
const POLICIES = [
  { name: 'no partitions', create: noPartitions },
  { name: 'two static classes', create: fixedSplit() },
  ...[3, 2, 1].map((rest) => ({ name: `static, ${rest} for the rest`, create: fixedSplit(rest) })),
  { name: 'one domain per guarantee', create: domainPerGuarantee },
  { name: 'KPart', create: kpart },
  { name: 'fsched', create: fsched({ isEnforced: true }) },
  { name: 'fsched, benchmarked', create: fsched({ isEnforced: true, knowledge: 'benchmarked' }) },
  { name: 'fsched, nothing known', create: fsched({ isEnforced: true, knowledge: 'none' }) },
  { name: 'fsched, no score', create: fsched({ isEnforced: true, ...WITHOUT_SCORE }) },
  { name: 'fsched, unenforced', create: fsched({ isEnforced: false }) },
  { name: 'fsched, unenforced, no score', create: fsched({ isEnforced: false, ...WITHOUT_SCORE }) },
];

const USAGE = `npm run bench -- policy --arrivals [options]
Simulates guaranteed and best-effort runs arriving at 32- to 128-core servers.
  --variation N       the work of a function's runs varies by N % (default: 29)`;

export async function benchmarkArrivals(args: string[]): Promise<void> {
  const options = await readOptions(args, USAGE, POLICIES, SCENARIOS);
  if (options === null) return;
  const { seed, seeds, variation, scenarios, policies, programs, isJson } = options;
  const trials: (Trial & { readonly seed: number; readonly scenario: string; readonly policy: string })[] =
    [];
  for (const seed of seeds)
    for (const scenario of scenarios) {
      process.stderr.write(`${scenario.name}\n`);
      const jobs = arrivalsOf(
        scenario,
        programs,
        seed * SCENARIOS.length + SCENARIOS.indexOf(scenario),
        variation,
      );
      const reference = await simulate(scenario.server, jobs, noPartitions);
      for (const { name, create } of policies) {
        const runs = create === noPartitions ? reference : await simulate(scenario.server, jobs, create);
        trials.push({ seed, scenario: scenario.name, policy: name, runs, reference });
      }
    }
  const rows = [...scenarios.map(({ name }) => name), 'moderate', 'saturated', 'all'].flatMap((group) => {
    const own = trials.filter(({ scenario }) => group === 'all' || scenario.includes(group));
    return [...Map.groupBy(own, ({ policy }) => policy)].map(([policy, each]) => ({
      scenario: group,
      policy,
      ...summarize(each),
      keptRange: rangeBySeed(each, (own) => 1 - summarize(own).violations / summarize(own).guarantees),
    }));
  });
  console.log(isJson ? JSON.stringify({ seed, rows }, null, 2) : tableOf(rows));
}

const kept = (violations: number, all: number): string => `${(100 * (1 - violations / all)).toFixed(1)} %`;

function tableOf(
  rows: readonly (Summary & {
    readonly keptRange: string;
    readonly scenario: string;
    readonly policy: string;
  })[],
): string {
  const header = [
    'scenario (simulated)',
    'policy',
    'kept',
    'by seed',
    'violations',
    'refused',
    'with queue',
    'throughput',
    'wait',
    'others wait',
    'and slow by',
  ];
  const lines = rows.map((row) => [
    row.scenario,
    row.policy,
    kept(row.violations, row.guarantees),
    row.keptRange,
    `${row.violations}/${row.guarantees}`,
    `${row.refused}`,
    kept(row.violationsWithQueue, row.guarantees),
    row.throughput.toFixed(3),
    `${row.guaranteedWaitSeconds.toFixed(1)} s`,
    `${row.bestEffortWaitSeconds.toFixed(1)} s`,
    row.bestEffortSlowdown.toFixed(3),
  ]);
  return formatTable([header, ...lines]);
}
