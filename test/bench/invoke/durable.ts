/**
 * Measures durable handler runs per second for this build, an optional baseline checkout, and graphile-worker with an
 * in-process task. CPU time covers this process and all its descendants: clients, servers and handlers.
 *
 *     node test/bench/invoke/durable.ts [--baseline CHECKOUT] [--nodes 1] [--seconds 4] [--install] [--no-peers]
 */
import { readdirSync, readFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { BUNDLE } from '../../support/daemon-process.ts';
import { GRAPHILE_WORKER } from '../peers/graphile-worker.ts';
import { type DurableSystem, startFsched, startGraphile } from './durable-systems.ts';

const CLIENTS = 16;
/** The unit of CPU times in /proc. */
const TICK_MS = 10;

interface DurableOptions {
  /** A checkout in which `npm run build` has run. */
  readonly baseline?: string | undefined;
  readonly nodes?: number;
  /** The length of the warm-up and of each measurement. */
  readonly seconds?: number;
  readonly peers?: boolean;
}

interface DurableResult {
  readonly system: string;
  readonly load: string;
  readonly runs: number;
  readonly runsPerSecond: number;
  readonly cpuMsPerRun: number;
}

/** Prints a table and returns its rows. Stop other child processes first, or their CPU time is counted. */
export async function benchDurable({
  baseline,
  nodes = 1,
  seconds = 4,
  peers = true,
}: DurableOptions = {}): Promise<DurableResult[]> {
  const systems = new Map<string, (stack: AsyncDisposableStack) => Promise<DurableSystem>>();
  systems.set('fsched', (stack) => startFsched(stack, BUNDLE, nodes));
  if (baseline !== undefined)
    systems.set('fsched baseline', (stack) => startFsched(stack, resolve(baseline, 'dist/fsched.js'), nodes));
  const missing = peers ? GRAPHILE_WORKER.missing() : null;
  if (missing !== null) console.error(`graphile-worker is skipped. ${missing}`);
  else if (peers) systems.set('graphile-worker', startGraphile);

  const results: DurableResult[] = [];
  for (const [name, start] of systems) {
    await using stack = new AsyncDisposableStack();
    const system = await start(stack);
    const warmUp = await closedLoop(system, seconds);
    const clients = await measure(() => closedLoop(system, seconds));
    const batch = await measure(() => system.runBatch(clients.runs).then(() => clients.runs));
    await system.verify(warmUp + clients.runs + batch.runs);
    results.push(
      { system: name, load: `${CLIENTS} clients`, ...clients },
      { system: name, load: 'one batch', ...batch },
    );
  }
  console.log(`Durable handler runs; ${cpus().length} x ${cpus()[0]?.model}; fsched nodes: ${nodes}`);
  console.table(results);
  return results;
}

async function closedLoop(system: DurableSystem, seconds: number): Promise<number> {
  const endMs = performance.now() + seconds * 1000;
  let runs = 0;
  const client = async (): Promise<void> => {
    for (; performance.now() < endMs; runs++) await system.runOne();
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
  return runs;
}

async function measure(work: () => Promise<number>): Promise<Omit<DurableResult, 'system' | 'load'>> {
  const cpuMs = treeCpuMs();
  const startMs = performance.now();
  const runs = await work();
  return {
    runs,
    runsPerSecond: Math.round((1000 * runs) / (performance.now() - startMs)),
    cpuMsPerRun: Number(((treeCpuMs() - cpuMs) / runs).toFixed(2)),
  };
}

/** Returns the CPU time of this process and its descendants, including reaped ones; see proc_pid_stat(5). */
function treeCpuMs(): number {
  const processes = readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .flatMap((pid) => {
      try {
        const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
        const fields = stat
          .slice(stat.lastIndexOf(')') + 2)
          .split(' ')
          .map(Number);
        return [{ pid: Number(pid), parent: fields[1], ticks: fields.slice(11, 15).reduce((a, b) => a + b) }];
      } catch {
        // The process has exited.
        return [];
      }
    });
  const tree = processes.filter(({ pid }) => pid === process.pid);
  for (const { pid } of tree) tree.push(...processes.filter(({ parent }) => parent === pid));
  return TICK_MS * tree.reduce((sum, { ticks }) => sum + ticks, 0);
}

if (import.meta.main) {
  const { values } = parseArgs({
    allowNegative: true,
    options: {
      baseline: { type: 'string' },
      nodes: { type: 'string', default: '1' },
      seconds: { type: 'string', default: '4' },
      install: { type: 'boolean' },
      peers: { type: 'boolean', default: true },
    },
  });
  if (values.install) GRAPHILE_WORKER.install?.();
  await benchDurable({ ...values, nodes: Number(values.nodes), seconds: Number(values.seconds) });
}
