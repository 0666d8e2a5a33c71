/** The policies and the table of `bench:policy --calls`. */
import { twoClassesOfCalls, unpartitionedCalls } from './call-baselines.ts';
import { trafficOf } from './call-scenarios.ts';
import { formatTable, readOptions } from './command-line.ts';
import { fschedCalls } from './fsched-calls.ts';
import { SCENARIOS } from './scenarios.ts';
import { type CallTrial, type FinishedCall, simulateCalls } from './simulate-calls.ts';
import { mean } from './summary.ts';

const POLICIES = [
  { name: 'no partitions', create: unpartitionedCalls },
  { name: 'two static classes', create: twoClassesOfCalls },
  { name: 'fsched', create: fschedCalls },
];

const USAGE = `npm run bench:policy -- --calls [options]
Simulates direct calls of 100 functions beside batch runs on 32- to 128-core servers.`;

interface Trial extends CallTrial {
  readonly scenario: string;
  readonly policy: string;
  /** The work that is completed for the same traffic without cache partitions. */
  readonly referenceMs: number;
}

export async function benchmarkCalls(args: string[]): Promise<void> {
  const options = await readOptions(args, USAGE, POLICIES);
  if (options === null) return;
  const { seed, scenarios, policies, programs, isJson } = options;
  const trials: Trial[] = [];
  for (const scenario of scenarios) {
    process.stderr.write(`${scenario.name}\n`);
    const traffic = trafficOf(scenario, programs, seed * SCENARIOS.length + SCENARIOS.indexOf(scenario));
    const reference = await simulateCalls(scenario.server, traffic, unpartitionedCalls);
    for (const { name, create } of policies) {
      const trial =
        create === unpartitionedCalls ? reference : await simulateCalls(scenario.server, traffic, create);
      trials.push({ ...trial, scenario: scenario.name, policy: name, referenceMs: reference.workMs });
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
  const header = [
    'scenario (simulated)',
    'policy',
    'calls',
    'kept',
    'throughput',
    'labelled',
    'and kept',
    'wait',
    'others slow',
  ];
  const percent = (share: number): string => (Number.isNaN(share) ? '-' : `${(100 * share).toFixed(1)} %`);
  const lines = rows.map((row) => [
    ...[row.scenario, row.policy, `${row.guaranteedCalls}`, percent(row.kept), row.throughput.toFixed(3)],
    ...[percent(row.labelled), percent(row.keptIfLabelled), `${row.guaranteedWaitMs.toFixed(0)} ms`],
    row.bestEffortSlowdown.toFixed(3),
  ]);
  console.log(isJson ? JSON.stringify({ seed, rows }, null, 2) : formatTable([header, ...lines]));
}

function summarize(trials: readonly Trial[]) {
  const all = trials.flatMap(({ calls }) => calls);
  const guaranteed = all.filter(({ call }) => call.callee.maxSlowdown !== null);
  const labelled = guaranteed.filter(({ isLabelled }) => isLabelled);
  const keptOf = (calls: readonly FinishedCall[]): number =>
    mean(calls.map(({ call, slowdown }) => Number(slowdown <= (call.callee.maxSlowdown ?? 1))));
  return {
    guaranteedCalls: guaranteed.length,
    kept: keptOf(guaranteed),
    /** The geometric mean over the trials. */
    throughput: Math.exp(mean(trials.map(({ workMs, referenceMs }) => Math.log(workMs / referenceMs)))),
    /** Among the calls with a slowdown guarantee, the share whose response would report guaranteed cache ways. */
    labelled: labelled.length / guaranteed.length,
    keptIfLabelled: keptOf(labelled),
    guaranteedWaitMs: mean(guaranteed.map(({ queuedMs }) => queuedMs)),
    bestEffortSlowdown: mean(
      all.flatMap(({ call, slowdown }) => (call.callee.maxSlowdown === null ? slowdown : [])),
    ),
  };
}
