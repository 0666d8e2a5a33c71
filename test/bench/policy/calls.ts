/** The policies and the table of `npm run bench -- policy --calls`. */
import { quantile } from '../statistics.ts';
import { fixedSplitOfCalls, unpartitionedCalls } from './call-baselines.ts';
import { trafficOf, withoutBestEffort, withRogues } from './call-scenarios.ts';
import { formatTable, rangeBySeed, readOptions } from './command-line.ts';
import { fschedCalls } from './fsched-calls.ts';
import { SCENARIOS, STEEP_MEMORY } from './scenarios.ts';
import { type CallTrial, type FinishedCall, simulateCalls } from './simulate-calls.ts';
import { mean } from './summary.ts';

/** The most that any treatment of best-effort work could keep. */
const ALONE = { name: 'no best-effort work', create: fschedCalls({ isEnforced: true }) };
const POLICIES = [
  { name: 'no partitions', create: unpartitionedCalls },
  { name: 'two static classes', create: fixedSplitOfCalls() },
  ...[3, 2, 1].map((rest) => ({ name: `static, ${rest} for the rest`, create: fixedSplitOfCalls(rest) })),
  { name: 'fsched', create: fschedCalls({ isEnforced: true }) },
  ALONE,
  { name: 'fsched, no traffic limit', create: fschedCalls({ isEnforced: true, limitsTraffic: false }) },
  { name: 'fsched, benchmarked', create: fschedCalls({ isEnforced: true, knowledge: 'benchmarked' }) },
  { name: 'fsched, nothing known', create: fschedCalls({ isEnforced: true, knowledge: 'none' }) },
  { name: 'fsched, unenforced', create: fschedCalls({ isEnforced: false }) },
  {
    name: 'fsched, unenforced, nothing known',
    create: fschedCalls({ isEnforced: false, knowledge: 'none' }),
  },
];
const ONE_CLASS = {
  name: 'fsched, one class',
  create: fschedCalls({ isEnforced: true, ignoresTenants: true }),
};

const SHARED_CORES = { name: 'fsched, shared cores', create: fschedCalls({ isEnforced: true }) };

const USAGE = `npm run bench -- policy --calls [options]
Simulates direct calls of 100 functions beside batch runs on 32- to 128-core servers.
  --costs             use memory whose latency rises far more steeply than on the measured servers
  --seconds N         the period of arrivals (default: 60)
  --smt               each two CPUs are the threads of one core
  --rogue             half of the guaranteed functions belong to another tenant and stream; only the others count`;

interface Trial extends CallTrial {
  readonly seed: number;
  readonly scenario: string;
  readonly policy: string;
  /** The result for the same traffic without cache partitions. */
  readonly reference: CallTrial;
}

type Summary = ReturnType<typeof summarize> & { readonly keptRange: string };

const percent = (share: number): string => `${(100 * share).toFixed(1)} %`;

const COLUMNS: Readonly<Record<string, (row: Summary) => string>> = {
  kept: ({ kept }) => percent(kept),
  'by seed': ({ keptRange }) => keptRange,
  p99: ({ p99 }) => p99.toFixed(2),
  refused: ({ refused }) => percent(refused),
  labelled: ({ labelled }) => percent(labelled),
  'and kept': ({ keptIfLabelled }) => percent(keptIfLabelled),
  throughput: ({ throughput }) => throughput.toFixed(3),
  'others slow': ({ bestEffortSlowdown }) => bestEffortSlowdown.toFixed(3),
  'their p99': ({ bestEffortP99 }) => bestEffortP99.toFixed(2),
  'worst ratio': ({ worstBestEffortRatio }) => worstBestEffortRatio.toFixed(3),
  'writes/call': ({ maskWritesPerCall }) => maskWritesPerCall.toFixed(2),
  processes: ({ processes }) => processes.toFixed(0),
};

export async function benchmarkCalls(args: string[]): Promise<void> {
  const options = await readOptions(
    args,
    USAGE,
    [
      ...POLICIES,
      ...(args.includes('--rogue') ? [ONE_CLASS] : []),
      ...(args.includes('--smt') ? [SHARED_CORES] : []),
    ],
    SCENARIOS,
  );
  if (options === null) return;
  const { seed, seeds, scenarios, policies, programs, isJson, hasCosts, hasRogues, hasSmt, seconds } =
    options;
  const trials: Trial[] = [];
  for (const seed of seeds)
    for (const scenario of scenarios) {
      process.stderr.write(`${scenario.name}\n`);
      const usual = trafficOf(
        scenario,
        programs,
        seed * SCENARIOS.length + SCENARIOS.indexOf(scenario),
        1000 * seconds,
      );
      const traffic = hasRogues ? withRogues(usual) : usual;
      const serverWith = (smt: 'own' | 'shared') => ({
        ...scenario.server,
        ...(hasCosts && { memory: STEEP_MEMORY }),
        ...(hasSmt && { smt }),
      });
      const reference = await simulateCalls(serverWith('shared'), traffic, unpartitionedCalls);
      for (const { name, create } of policies) {
        const own = name === ALONE.name ? withoutBestEffort(traffic) : traffic;
        const server = serverWith(name === SHARED_CORES.name ? 'shared' : 'own');
        const trial = create === unpartitionedCalls ? reference : await simulateCalls(server, own, create);
        trials.push({ ...trial, seed, scenario: scenario.name, policy: name, reference });
      }
    }
  const rows = [...scenarios.map(({ name }) => name), 'moderate', 'saturated', 'all'].flatMap((group) => {
    const own = trials.filter(({ scenario }) => group === 'all' || scenario.includes(group));
    return [...Map.groupBy(own, ({ policy }) => policy)].map(([policy, each]) => ({
      scenario: group,
      policy,
      ...summarize(each),
      keptRange: rangeBySeed(each, (own) => summarize(own).kept),
    }));
  });
  const header = ['scenario (simulated)', 'policy', ...Object.keys(COLUMNS)];
  const lines = rows.map((row) => [
    row.scenario,
    row.policy,
    ...Object.values(COLUMNS).map((cell) => cell(row).replace(/NaN.*/, '-')),
  ]);
  console.log(isJson ? JSON.stringify({ seed, rows }, null, 2) : formatTable([header, ...lines]));
}

const bestEffortOf = ({ calls }: CallTrial): number[] =>
  calls.flatMap(({ call, slowdown }) => (call.callee.maxSlowdown === null ? slowdown : []));

function summarize(trials: readonly Trial[]) {
  const claiming = trials
    .flatMap(({ calls }) => calls)
    .filter(({ call }) => call.callee.maxSlowdown !== null);
  const guaranteed = claiming.filter(({ call }) => call.callee.actual === undefined);
  const labelled = guaranteed.filter(({ isLabelled }) => isLabelled);
  const bestEffort = trials.flatMap(bestEffortOf);
  const refused = new Set(trials.flatMap((each) => [...each.refused]));
  const keptOf = (calls: readonly FinishedCall[]): number =>
    mean(calls.map(({ call, slowdown }) => Number(slowdown <= (call.callee.maxSlowdown ?? 1))));
  return {
    guaranteedCalls: guaranteed.length,
    kept: keptOf(guaranteed),
    p99: quantile(
      guaranteed.map(({ slowdown }) => slowdown),
      0.99,
    ),
    /** The share of guaranteed calls whose function's target is predicted to be unreachable. */
    refused: mean(guaranteed.map(({ call }) => Number(refused.has(call.callee)))),
    /** The share of guaranteed calls whose response would report guaranteed cache ways. */
    labelled: labelled.length / guaranteed.length,
    keptIfLabelled: keptOf(labelled),
    /** The geometric mean over the trials. */
    throughput: Math.exp(mean(trials.map(({ workMs, reference }) => Math.log(workMs / reference.workMs)))),
    bestEffortSlowdown: mean(bestEffort),
    bestEffortP99: quantile(bestEffort, 0.99),
    /** The largest ratio, in any one trial, of the mean best-effort slowdown to that without partitions. */
    worstBestEffortRatio: Math.max(
      ...trials.map((each) => mean(bestEffortOf(each)) / mean(bestEffortOf(each.reference))),
    ),
    /** All mask writes, including those for runs, per guaranteed call. */
    maskWritesPerCall: trials.reduce((sum, { maskWrites }) => sum + maskWrites, 0) / claiming.length,
    processes: mean(trials.map(({ processes }) => processes)),
  };
}
