/** The policies and the table of `npm run bench -- policy --nodes`. */
import type { CalledFunction } from '../call-scenarios.ts';
import { formatTable, rangeBySeed, readOptions } from '../command-line.ts';
import { simulateCalls } from '../simulate-calls.ts';
import { mean } from '../summary.ts';
import { fschedNodes, type NodesVariant } from './fsched-nodes.ts';
import { CLUSTERS, clusterTraffic, TIMES } from './scenarios.ts';

const PLACEMENTS: Readonly<Record<string, Pick<NodesVariant, 'traitsOf'>>> = {
  'by load': { traitsOf: () => ({}) },
  // Without prediction: every function with a target counts as sensitive, and every other as a heavy neighbour.
  'by target': {
    traitsOf: ({ maxSlowdown }: CalledFunction) =>
      maxSlowdown === null ? { sensitivity: 1, pressure: 0.25 } : { sensitivity: 1.5, pressure: 0 },
  },
  fsched: {},
};
const POLICIES = [false, true].flatMap((sharesCacheInTime) =>
  Object.entries(PLACEMENTS).map(([name, placement]) => ({
    name: `${name}, ${sharesCacheInTime ? 'time sharing' : 'CPU priority'}`,
    variant: { ...placement, sharesCacheInTime },
  })),
);

const USAGE = `npm run bench -- policy --nodes [options]
Simulates the placement of functions on 3, 10 and 100 nodes without cache allocation.`;

interface Trial {
  readonly seed: number;
  readonly scenario: string;
  readonly policy: string;
  /** The share of the calls with a target that kept it, and the mean slowdown of the other calls. */
  readonly kept: number;
  readonly others: number;
  /** Per function: all moves, those of the last minute, and started processes. */
  readonly moves: number;
  readonly lateMoves: number;
  readonly starts: number;
}

export async function benchmarkNodes(args: string[]): Promise<void> {
  const options = await readOptions(args, USAGE, POLICIES, CLUSTERS);
  if (options === null) return;
  const trials: Trial[] = [];
  for (const seed of options.seeds)
    for (const { name: scenario, server } of options.scenarios) {
      process.stderr.write(`${scenario}\n`);
      const traffic = clusterTraffic(server, options.programs, 1000 * seed + server.domains);
      const count = traffic.functions.length;
      for (const { name: policy, variant } of options.policies) {
        const moves: number[] = [];
        const create = fschedNodes({ ...variant, onMove: (atMs) => moves.push(atMs) });
        const { calls, processes } = await simulateCalls(server, traffic, create);
        const counted = calls.filter(({ call }) => call.arrivalMs >= TIMES.countedMs);
        const { true: targets = [], false: others = [] } = Object.groupBy(counted, ({ call }) =>
          String(call.callee.maxSlowdown !== null),
        );
        trials.push({
          seed,
          scenario,
          policy,
          kept: mean(targets.map(({ call, slowdown }) => Number(slowdown <= (call.callee.maxSlowdown ?? 1)))),
          others: mean(others.map(({ slowdown }) => slowdown)),
          moves: moves.length / count,
          lateMoves: moves.filter((atMs) => atMs >= TIMES.durationMs - 60_000).length / count,
          starts: processes / count,
        });
      }
    }
  if (options.isJson) return console.log(JSON.stringify(trials, null, 2));
  const groups = Map.groupBy(trials, ({ scenario, policy }) => `${scenario} ${policy}`).values();
  const lines = Array.from(groups, (own) => {
    const meanOf = (key: Exclude<keyof Trial, 'scenario' | 'policy'>, of: readonly Trial[] = own): number =>
      mean(of.map((each) => each[key]));
    return [
      own[0]?.scenario ?? '',
      own[0]?.policy ?? '',
      `${(100 * meanOf('kept')).toFixed(1)} %`,
      rangeBySeed(own, (each) => meanOf('kept', each)),
      meanOf('others').toFixed(3),
      ...(['moves', 'lateMoves', 'starts'] as const).map((key) => meanOf(key).toFixed(2)),
    ];
  });
  const header = [
    'nodes (simulated)',
    'placement',
    'kept',
    'by seed',
    'others slow',
    'moves',
    'last minute',
    'starts',
  ];
  console.log(formatTable([header, ...lines]));
}
