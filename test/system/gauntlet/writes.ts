/**
 * Injects faults into real daemons while clients write and read through REST. It then checks the clients' history and
 * prints how long writes were unavailable:
 *
 *     npm test -- gauntlet --trials 20 --nodes 3,5 --only kill,rolling,pause,cut,disk,power
 *
 *     --seed S         seeds the random choices, but the daemons' own timing is not reproducible
 *     --results FILE   appends these trials to the file, and prints all trials in it
 *     --svg FILE       plots the outages for kills, cut links and planned stops
 *
 * After a violation it keeps the logs and the history, and exits with 1. However it exits, it leaves no link, mount or
 * process behind. The scenarios cut, disk and power need root. Scenarios that the machine cannot run are skipped.
 */
import { mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Violation } from '../../model/simulation/checker.ts';
import { type Prng, prng } from '../../model/simulation/prng.ts';
import type { TestCluster } from '../../support/daemon-process.ts';
import { Clients } from './clients.ts';
import { failoverSvg } from './failover-svg.ts';
import { enterNamespaces, isInNamespaces } from './networks.ts';
import { type Result, Results } from './results.ts';
import { SCENARIOS, type Scenario, type ScenarioName, type Stage, untilHealthy } from './scenarios.ts';

/**
 * The number of trials after which faults stop and the history is checked. It is limited because a cluster retains
 * only 10,000 runs.
 */
const ROUND = 25;
/** The cluster sizes. At these sizes, all nodes are voters by default. */
const SIZES: readonly number[] = [3, 5];
/**
 * Each fault follows a random pause of at most this length, so that it can strike at any point between two heartbeats.
 */
const MAX_PAUSE_MS = 300;

const { values } = parseArgs({
  options: {
    trials: { type: 'string', default: '20' },
    nodes: { type: 'string', default: '3,5' },
    only: { type: 'string', default: Object.keys(SCENARIOS).join() },
    seed: { type: 'string', default: String(Date.now() % 1_000_000) },
    results: { type: 'string' },
    svg: { type: 'string' },
  },
});

function numbers(name: 'trials' | 'nodes' | 'seed'): number[] {
  const all = values[name].split(',').map(Number);
  if (all.every((number) => Number.isSafeInteger(number) && number > 0)) return all;
  return refuse(`--${name} wants a whole number, not ${values[name]}`);
}

function refuse(why: string): never {
  console.error(why);
  process.exit(2);
}

const isScenario = (name: string): name is ScenarioName => name in SCENARIOS;
const names = values.only.split(',').map((name) => {
  if (!isScenario(name)) return refuse(`--only wants some of ${Object.keys(SCENARIOS)}, not ${name}`);
  return name;
});
const sizes = numbers('nodes');
if (!sizes.every((size) => SIZES.includes(size)))
  refuse(`--nodes wants some of ${SIZES}, not ${values.nodes}`);
const [trials = 0] = numbers('trials');
const [seed = 0] = numbers('seed');

enterNamespaces();
const results = new Results(values.results ?? null);
let current = new AsyncDisposableStack();
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  process.once(signal, () => void current.disposeAsync().finally(() => process.exit(130)));

/** Runs `count` trials, or fewer if the cluster does not recover, and checks their history. */
async function playRound(
  { cluster, trial }: Stage,
  count: number,
  name: string,
  random: Prng,
): Promise<Omit<Result, 'scenario' | 'nodes'>> {
  await using clients = new Clients(name, cluster.nodes, random);
  const gapsMs: number[] = [];
  const found: Violation[] = [];
  try {
    await clients.start();
    while (gapsMs.length < count) {
      await untilHealthy(cluster);
      await sleep(random.between(0, MAX_PAUSE_MS));
      gapsMs.push(await trial(clients, random));
    }
    await untilHealthy(cluster);
    found.push(...(await clients.verdict()));
    await cluster.untilStatesAreEqual();
  } catch (error) {
    found.push(
      new Violation('a cluster mends itself', error instanceof Error ? error.message : String(error)),
    );
  }
  if (found.length > 0) await keep(cluster, clients, found);
  const { accepted, reads } = clients.history;
  return { runs: accepted.length, reads: reads.length, faults: found.length, gapsMs };
}

async function keep(cluster: TestCluster, { history }: Clients, found: readonly Violation[]): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'fsched-gauntlet-'));
  const said = found.map(({ message }) => message).join('\n');
  await writeFile(join(directory, 'faults'), `${said}\n`);
  await writeFile(join(directory, 'history.json'), JSON.stringify(history));
  for (const node of cluster.nodes) await writeFile(join(directory, `${node.name}.log`), node.logs);
  console.error(
    `${said.split('\n', 10).join('\n')}\n${found.length} faults; they, logs and history: ${directory}`,
  );
}

async function play(scenario: ScenarioName, nodes: number): Promise<void> {
  const random = prng(seed);
  await using stack = new AsyncDisposableStack();
  current = stack;
  const stage = await SCENARIOS[scenario].build(nodes, stack);
  for (let played = 0; played < trials; played += ROUND) {
    const count = Math.min(ROUND, trials - played);
    const round = await playRound(stage, count, `${seed}-${played}`, random);
    results.add({ scenario, nodes, ...round });
    if (round.faults > 0) process.exitCode = 1;
    // The cluster did not recover, so further trials are pointless.
    if (round.gapsMs.length < count) return;
  }
}

/** Returns why this machine cannot run the scenario, or null if it can. */
async function skipReasonOf({ probe }: Scenario): Promise<string | null> {
  if (probe === null) return null;
  if (!isInNamespaces()) return 'it takes root, `ip`, and a kernel that gives namespaces';
  try {
    await using stack = new AsyncDisposableStack();
    stack.use(await probe());
    return null;
  } catch (error) {
    return error instanceof Error ? error.message.trim() : String(error);
  }
}

console.log(`seed ${seed}`);
for (const name of names) {
  const skipReason = await skipReasonOf(SCENARIOS[name]);
  if (skipReason === null) for (const size of sizes) await play(name, size);
  else console.log(`${SCENARIOS[name].title}: left out: ${skipReason}`);
}
results.print();
if (values.svg !== undefined) await writeFile(values.svg, failoverSvg(results.merged));
