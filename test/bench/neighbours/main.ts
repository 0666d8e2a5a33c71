/**
 * Measures what a slowdown target achieves beside another tenant's work, on a fresh daemon for each victim. Needs two
 * CPUs, an otherwise idle machine, Python and a package index. Run it as root, so that the load generator has priority.
 * The method is in `cli/demo/neighbours/experiment.ts`.
 *
 *     npm run bench -- neighbours [latency] [shares] [traffic] [--victims dictionary,numpy,sqlite,onnx,compression,flask]
 *         [--neighbours calls,runs,builds,computing] [--cases none,weights,full] [--rounds 8] [--seed 1]
 *         [--benchmark-rounds 0] [--share-seconds 3] [--checkout DIRECTORY] [--non-root] [--json]
 *         [--loads NAME,...] [--paths direct,tls,nginx,remote,nginx-remote] [--seconds 1.5] [--baseline DIRECTORY]
 *         [--without-nginx]
 *
 * `--benchmark-rounds` benchmarks each victim with that many `--rounds`. By default, nothing is benchmarked.
 * `--share-seconds` is how long each pair of tenants is measured, from 2 s after their load begins.
 * `--checkout` measures another built checkout. `--non-root` runs the daemon as an ordinary user, who must be able to
 * read the checkout. `--json` includes every call. The exit status is 1 if a measurement could not finish.
 *
 * `traffic` needs wrk, nginx and openssl. By default, it has two rounds of a selection of rows (`traffic/plan.ts`).
 * `--loads` takes names such as `server.large-up` (`traffic/loads.ts`), either half of one, `basic` or `all`. They get
 * three rounds, on the direct path unless `--paths` names others or `all`. `--seconds` is the length of a loaded phase.
 * `--baseline` alternates with another built checkout, and compares the neighbour's rate. `--without-nginx` leaves out
 * the comparison with plain nginx.
 */
import { execFileSync } from 'node:child_process';
import { cpus } from 'node:os';
import { measureRound, type Neighbour, type Round } from '../../../cli/demo/neighbours/experiment.ts';
import { enterOwnSession, raisePriority } from '../../../cli/demo/neighbours/load-priority.ts';
import { addTenant, type MeasuredNode, readInterference } from '../../../cli/demo/neighbours/tenants.ts';
import { EXIT } from '../../../cli/exit-codes.ts';
import { onInterrupt } from '../../../cli/signals.ts';
import { hash, randomFrom } from '../../../predictor/random.ts';
import { firstCpus } from '../traffic/testbed.ts';
import { CPUS, hasTimeSharing, startMeasuredNode } from './node.ts';
import { parseOptions } from './options.ts';
import { benchmark, formatPrediction } from './prediction.ts';
import { formatRows, formatShares, LEGEND, summarize } from './report.ts';
import { measureShares } from './shares.ts';
import { LEGEND as TRAFFIC_LEGEND } from './traffic/report.ts';
import { measureSection } from './traffic/section.ts';
import { hasRealTime } from './traffic/subject.ts';
import { NEIGHBOURS, VICTIMS } from './workloads.ts';

const options = parseOptions();
const { scenarios, victims, kinds, cases, roundCount, seed, benchmarkRounds, shareSeconds, bundle } = options;
const isRoot = process.getuid?.() === 0;
const dropsRoot = isRoot && options.isNonRoot;

await enterOwnSession();
const interrupted = Promise.withResolvers<'interrupted'>();
onInterrupt(() => interrupted.resolve('interrupted'));
// With --json, the tables show progress on standard error.
const print = options.isJson ? console.error : console.log;
const results: Record<string, object> = {};
/** The rounds of each victim that finished. */
const measured: Round[][] = [];

const rowsOf = (some: readonly Round[][]) =>
  kinds.flatMap((kind) => cases.map((which) => summarize(some, kind, which)));

/** Runs a measurement, and records its result or its failure. */
async function record(
  name: string,
  measure: (stack: AsyncDisposableStack) => Promise<object>,
): Promise<void> {
  await using stack = new AsyncDisposableStack();
  try {
    const result = await Promise.race([measure(stack), interrupted.promise]);
    if (result === 'interrupted') {
      await stack.disposeAsync();
      process.exit(EXIT.INTERRUPTED);
    }
    results[name] = result;
  } catch (error) {
    results[name] = { error: String(error) };
    console.error(`\n${name} did not finish:`, error);
    process.exitCode = EXIT.FAILED;
  }
}

const NO_PRIORITY = '\nThe client has no priority, so its own waits count as latency.';

const onFreshNode =
  (measure: (node: MeasuredNode) => Promise<object>) =>
  async (stack: AsyncDisposableStack): Promise<object> => {
    const node = await startMeasuredNode({ bundle, dropsRoot }, stack);
    const hasPriority = stack.use(raisePriority()) !== null;
    if (!hasPriority) print(NO_PRIORITY);
    return { hasPriority, ...(await measure(node)) };
  };

async function traffic(): Promise<void> {
  // Nodes, proxies and clients inherit the CPUs, so that they compete on a larger machine too.
  execFileSync('taskset', [
    '--all-tasks',
    '--cpu-list',
    '--pid',
    (await firstCpus(CPUS)).join(),
    `${process.pid}`,
  ]);
  print(`\n${TRAFFIC_LEGEND}`);
  if (!hasRealTime()) print(NO_PRIORITY);
  for (const section of options.sections)
    await record(`traffic ${section.path.name}`, (stack) =>
      measureSection(stack, section, options.traffic, print),
    );
}

async function latency(node: MeasuredNode, name: keyof typeof VICTIMS): Promise<object> {
  const victim = await VICTIMS[name](node);
  const { rig, pace, task } = victim;
  if (benchmarkRounds > 0) await benchmark(victim, benchmarkRounds);
  const sensitivity = (await readInterference(victim.client, task.task_id)).sensitivity?.value ?? null;
  const client = await addTenant(node, 'neighbour');
  const neighbours: Neighbour[] = [];
  for (const kind of kinds) neighbours.push(await NEIGHBOURS[kind](client));

  const random = randomFrom(hash(seed, name));
  const rounds: Round[] = [];
  while (rounds.length < roundCount)
    rounds.push(await measureRound({ ...pace, cases, neighbours }, rig, random));

  measured.push(rounds);
  const rows = rowsOf([rounds]);
  print(
    `\n${name}: ${pace.steps} steps a call, after pauses of ${Math.round(pace.pauseMs)} ms\n${formatRows(rows)}`,
  );
  print(formatPrediction(sensitivity, rows));
  return { ...pace, sensitivity, rows, rounds };
}

async function shares(node: MeasuredNode): Promise<object> {
  const rows = await measureShares(node, 1000 * shareSeconds);
  print(`\nshares: a tenant with one busy function against a tenant with eight\n${formatShares(rows)}`);
  return { rows };
}

const machine = `${cpus().length} x ${cpus()[0]?.model}`;
const daemon = isRoot && !dropsRoot ? 'root' : 'non-root';
print(`${machine}; ${daemon} daemon; seed ${seed}`);
if (scenarios.includes('latency')) {
  print(LEGEND);
  if (!hasTimeSharing(bundle))
    print('This build has no cache time sharing, so "weights" and "full" are the same.');
  for (const name of victims)
    await record(
      name,
      onFreshNode((node) => latency(node, name)),
    );
}
if (measured.length > 1) {
  const rows = rowsOf(measured);
  results.all = { rows };
  print(`\nmean of ${measured.length} victims\n${formatRows(rows)}`);
}
if (scenarios.includes('shares')) await record('shares', onFreshNode(shares));
if (scenarios.includes('traffic')) await traffic();
print(`\n${Math.round(process.uptime())} s in all`);
if (options.isJson) console.log(JSON.stringify({ machine, daemon, bundle, seed, results }));
