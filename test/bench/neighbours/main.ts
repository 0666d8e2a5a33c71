/**
 * Measures what a slowdown target achieves beside another tenant's work, on a fresh daemon for each victim. Needs two
 * CPUs, an otherwise idle machine, Python and a package index. Run it as root, so that the load generator has priority.
 * The method is in `cli/demo/neighbours/experiment.ts`.
 *
 *     npm run bench -- neighbours [latency] [shares] [--victims dictionary,numpy,sqlite,onnx,compression,flask]
 *         [--neighbours calls,runs,builds] [--cases none,weights,full] [--rounds 8] [--seed 1]
 *         [--benchmark-rounds 50] [--share-seconds 3] [--checkout DIRECTORY] [--non-root] [--json]
 *
 * `--benchmark-rounds` is the `--rounds` of each victim's `fsched benchmark`, and 0 is that command's default.
 * `--share-seconds` is how long each pair of tenants is measured, from 2 s after their load begins.
 * `--checkout` measures another built checkout. `--non-root` runs the daemon as an ordinary user, who must be able to
 * read the checkout. `--json` includes every call. The exit status is 1 if a measurement could not finish.
 */
import { existsSync } from 'node:fs';
import { cpus } from 'node:os';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { CASES, measureRound, type Neighbour, type Round } from '../../../cli/demo/neighbours/experiment.ts';
import { enterOwnSession, raisePriority } from '../../../cli/demo/neighbours/load-priority.ts';
import { addTenant, BENCHMARK_ROUNDS, type MeasuredNode } from '../../../cli/demo/neighbours/tenants.ts';
import { EXIT } from '../../../cli/exit-codes.ts';
import { onInterrupt } from '../../../cli/signals.ts';
import { hash, randomFrom } from '../../../predictor/random.ts';
import { BUNDLE } from '../../support/daemon-process.ts';
import { hasOption, hasTimeSharing, startMeasuredNode } from './node.ts';
import { formatPrediction, readSensitivity } from './prediction.ts';
import { formatRows, formatShares, LEGEND, summarize } from './report.ts';
import { measureShares } from './shares.ts';
import { NEIGHBOURS, VICTIMS } from './workloads.ts';

function refuse(problem: string): never {
  console.error(problem);
  process.exit(EXIT.USAGE);
}

/** Parses a comma-separated list. Without one, it selects all names. */
function select<Name extends string>(list: string | undefined, all: readonly Name[]): readonly Name[] {
  if (!list) return all;
  return [...new Set(list.split(','))].map(
    (wanted) => all.find((name) => name === wanted) ?? refuse(`${wanted} is not one of ${all.join(', ')}`),
  );
}

const keysOf = <Table extends object>(table: Table) => Object.keys(table) as (keyof Table)[];

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    victims: { type: 'string' },
    neighbours: { type: 'string' },
    cases: { type: 'string' },
    rounds: { type: 'string', default: '8' },
    seed: { type: 'string', default: '1' },
    'benchmark-rounds': { type: 'string' },
    'share-seconds': { type: 'string' },
    checkout: { type: 'string' },
    'non-root': { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
  },
});
const isNarrowed = (values.victims ?? values.neighbours ?? values.cases) !== undefined;
const scenarios = select(positionals.join() || (isNarrowed ? 'latency' : ''), ['latency', 'shares']);
const victims = select(values.victims, keysOf(VICTIMS));
const kinds = select(values.neighbours, keysOf(NEIGHBOURS));
const cases = select(values.cases, CASES);
const roundCount = Number(values.rounds);
const seed = Number(values.seed);
const shareSeconds = Number(values['share-seconds'] ?? 3);
const bundle = values.checkout === undefined ? BUNDLE : resolve(values.checkout, 'dist/fsched.js');
const isRoot = process.getuid?.() === 0;
const dropsRoot = isRoot && values['non-root'];
if (!existsSync(bundle)) refuse(`${bundle} is missing: run "npm run build" in its checkout`);
if (!Number.isSafeInteger(seed)) refuse('--seed must be a whole number');
if (values['share-seconds'] !== undefined && !scenarios.includes('shares'))
  refuse('--share-seconds needs the scenario "shares"');
if (isNarrowed && !scenarios.includes('latency'))
  refuse('--victims, --neighbours and --cases need the scenario "latency"');
if (!Number.isSafeInteger(shareSeconds) || shareSeconds < 1)
  refuse('--share-seconds must be a whole number of at least 1');
if (!Number.isSafeInteger(roundCount) || roundCount < 2)
  refuse('--rounds must be a whole number of at least 2');
const benchmarkRounds = Number(
  values['benchmark-rounds'] ?? (hasOption(bundle, 'benchmark', '--rounds') ? BENCHMARK_ROUNDS : 0),
);
if (!Number.isSafeInteger(benchmarkRounds) || benchmarkRounds < 0)
  refuse('--benchmark-rounds must be a whole number');

await enterOwnSession();
const interrupted = Promise.withResolvers<'interrupted'>();
onInterrupt(() => interrupted.resolve('interrupted'));
// With --json, the tables show progress on standard error.
const print = values.json ? console.error : console.log;
const results: Record<string, object> = {};
/** The rounds of each victim that finished. */
const measured: Round[][] = [];

const rowsOf = (some: readonly Round[][]) =>
  kinds.flatMap((kind) => cases.map((which) => summarize(some, kind, which)));

/** Runs a measurement on a fresh node, and records its result or its failure. */
async function record(name: string, measure: (node: MeasuredNode) => Promise<object>): Promise<void> {
  await using stack = new AsyncDisposableStack();
  try {
    const node = await startMeasuredNode({ bundle, dropsRoot, benchmarkRounds }, stack);
    const hasPriority = stack.use(raisePriority()) !== null;
    if (!hasPriority) print('\nThe load generator has no priority, so its own waits count as latency.');
    const result = await Promise.race([measure(node), interrupted.promise]);
    if (result === 'interrupted') {
      await stack.disposeAsync();
      process.exit(EXIT.INTERRUPTED);
    }
    results[name] = { hasPriority, ...result };
  } catch (error) {
    results[name] = { error: String(error) };
    console.error(`\n${name} did not finish:`, error);
    process.exitCode = EXIT.FAILED;
  }
}

async function latency(node: MeasuredNode, name: keyof typeof VICTIMS): Promise<object> {
  const victim = await VICTIMS[name](node);
  const { rig, pace, trials } = victim;
  const sensitivity = await readSensitivity(victim);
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
  return { ...pace, sensitivity, trials, rows, rounds };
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
  for (const name of victims) await record(name, (node) => latency(node, name));
}
if (measured.length > 1) {
  const rows = rowsOf(measured);
  results.all = { rows };
  print(`\nmean of ${measured.length} victims\n${formatRows(rows)}`);
}
if (scenarios.includes('shares')) await record('shares', shares);
print(`\n${Math.round(process.uptime())} s in all`);
if (values.json) console.log(JSON.stringify({ machine, daemon, bundle, seed, results }));
