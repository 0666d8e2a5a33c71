/**
 * Compares the cost of a trivial run under fsched, other schedulers and no scheduler, all on this machine.
 *
 *     npm run bench -- runs [--runs 100 --rounds 5 --clients 8 --only fsched,slurm --json FILE]
 *     npm run bench -- runs --install             first installs the peers from npm and PyPI into the user's cache
 *     npm run bench -- runs --lag --seconds 60    measures fsched's event-loop lag under this load instead
 *
 * Each round starts every system alone, because idle systems use CPU too. It warms the system up and measures it with
 * one client, then with several. A ratio compares with the bare spawns of the same round, and is the median over the
 * rounds.
 */
import { writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { parseArgs } from 'node:util';
import { watchLag } from './loop-lag.ts';
import { NODE_SPAWN, POSIX_SPAWN } from './peers/bare.ts';
import { FSCHED } from './peers/fsched.ts';
import { GRAPHILE_WORKER } from './peers/graphile-worker.ts';
import { HYPERQUEUE } from './peers/hyperqueue.ts';
import { PUEUE } from './peers/pueue.ts';
import { SLURM } from './peers/slurm.ts';
import { AT_ONCE, type System } from './peers/system.ts';
import { quantile } from './statistics.ts';

const { values } = parseArgs({
  options: {
    runs: { type: 'string', default: '100' },
    rounds: { type: 'string', default: '5' },
    clients: { type: 'string', default: '8' },
    only: { type: 'string', default: '' },
    json: { type: 'string' },
    install: { type: 'boolean', default: false },
    lag: { type: 'boolean', default: false },
    seconds: { type: 'string', default: '60' },
  },
});
const [runs, rounds, clients] = [values.runs, values.rounds, values.clients].map(Number) as [
  number,
  number,
  number,
];
const median = (sample: readonly number[]): number => quantile(sample, 0.5);

const isChosen = ({ name }: System): boolean =>
  values.only.split(',').some((word) => name.toLowerCase().includes(word.toLowerCase()));

/** Returns whether the system is installed, after installing it if `--install` is set. Prints a note if it is not. */
function isInstalled(system: System): boolean {
  if (values.install && system.missing() !== null) system.install?.();
  const missing = system.missing();
  if (missing !== null) console.log(`${system.name} is left out. ${missing}`);
  return missing === null;
}

/** The measurements of one system in one round. */
interface Measured {
  readonly ms: readonly number[];
  readonly perSecond: number;
}

async function measure(system: System): Promise<Measured> {
  await using stack = new AsyncDisposableStack();
  const measureRuns = await system.start(stack);
  await measureRuns(runs, clients);
  const { ms } = await measureRuns(runs, 1);
  const { seconds } = await measureRuns(runs, clients);
  return { ms, perSecond: runs / seconds };
}

/** Returns the rounds of each system. A system that fails in any round is dropped. */
async function measureInTurn(systems: readonly System[]): Promise<Map<string, Measured[]>> {
  const measured = new Map(systems.map(({ name }): [string, Measured[]] => [name, []]));
  for (let round = 0; round < rounds; round += 1)
    for (const system of systems)
      try {
        measured.get(system.name)?.push(await measure(system));
      } catch (error) {
        console.log(
          `${system.name} is left out. It failed: ${error instanceof Error ? error.message : error}`,
        );
        measured.delete(system.name);
      }
  return measured;
}

function rowOf(name: string, all: readonly Measured[], bare: readonly Measured[]) {
  const toBare = (of: (one: Measured) => number): number =>
    median(all.map((one, round) => of(one) / of(bare[round] ?? one)));
  const ms = all.flatMap((one) => one.ms);
  return {
    name,
    medianMs: median(ms),
    p99Ms: quantile(ms, 0.99),
    timesBare: toBare((one) => median(one.ms)),
    perSecond: median(all.map((one) => one.perSecond)),
    ofBare: toBare((one) => one.perSecond),
    rounds: all,
  };
}

async function compare(): Promise<void> {
  const others = [POSIX_SPAWN, ...FSCHED, HYPERQUEUE, GRAPHILE_WORKER, PUEUE, SLURM];
  const measured = await measureInTurn([NODE_SPAWN, ...others.filter(isChosen).filter(isInstalled)]);
  const bare = measured.get(NODE_SPAWN.name) ?? [];
  const rows = [...measured].map(([name, all]) => rowOf(name, all, bare));
  console.log(`${'1 client'.padStart(52)}${`${clients} clients`.padStart(19)}`);
  console.log(`${''.padEnd(26)}median ms   p99 ms  x bare    runs/s  of bare`);
  for (const row of rows) {
    const latency = `${row.medianMs.toFixed(1).padStart(9)}${row.p99Ms.toFixed(1).padStart(9)}`;
    const ratio = row.timesBare.toFixed(1).padStart(8);
    const rate = `${row.perSecond.toFixed(0).padStart(10)}${row.ofBare.toFixed(3).padStart(9)}`;
    console.log(row.name.padEnd(26) + latency + ratio + rate);
  }
  const machine = { cpu: cpus()[0]?.model, cpus: AT_ONCE };
  if (values.json)
    writeFileSync(values.json, `${JSON.stringify({ machine, runs, clients, rows }, null, 2)}\n`);
}

async function showLag(): Promise<void> {
  console.log(`event loop late by, ms      p99  longest  (${clients} clients, the worst node)`);
  for (const system of FSCHED.filter(isChosen).filter(isInstalled)) {
    await using stack = new AsyncDisposableStack();
    const worstLag = await watchLag(stack);
    const { nodes, measure: measureRuns } = await system.startNodes(stack);
    await measureRuns(runs, clients);
    await worstLag(nodes);
    const endMs = performance.now() + Number(values.seconds) * 1000;
    while (performance.now() < endMs) await measureRuns(runs, clients);
    const { p99, max } = await worstLag(nodes);
    console.log(system.name.padEnd(24) + p99.toFixed(1).padStart(7) + max.toFixed(1).padStart(9));
  }
}

await (values.lag ? showLag() : compare());
