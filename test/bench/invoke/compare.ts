/** Measures systems under the same load, in interleaved rounds. */
import { median } from '../../../protocols/schema/statistics.ts';
import { type DaemonCpu, daemonCpu } from './daemon-cpu.ts';
import { type Endpoint, wrk } from './wrk.ts';

const CONNECTIONS = 16;
const SECONDS = { warmUp: 5, one: 1, rampUp: 1 };
/** A daemon stops its gateways after a quiet minute, so it gets some load while it waits for its turn. */
const MAX_QUIET_MS = 40_000;
const RATE = 'calls/s';

export interface System extends Endpoint {
  /** The daemons that take part in a call. Their CPU time is summed, and the busiest Raft thread is reported. */
  readonly daemons?: readonly number[];
  /** Reads the calls that the gateways have taken, by path. */
  readonly gatewayCalls?: () => Promise<Readonly<Record<string, number>>>;
  /** The system to compare with, and the share of its call rate that this system should reach. */
  readonly peer?: string | undefined;
  readonly goal?: number | undefined;
}

export interface Durations {
  /** @default 3 */
  readonly rounds?: number | undefined;
  /**
   * The length of each measurement of the rate.
   * @default 2
   */
  readonly seconds?: number | undefined;
}

type Sample = Readonly<Record<string, number>>;

async function measure(system: System, seconds: number): Promise<Sample> {
  const { daemons = [] } = system;
  const one = await wrk(system, 1, SECONDS.one);
  await wrk(system, CONNECTIONS, SECONDS.rampUp);
  const pathsBefore = await system.gatewayCalls?.();
  const before = daemons.map(daemonCpu);
  const startMs = performance.now();
  const many = await wrk(system, CONNECTIONS, seconds);
  const after = daemons.map(daemonCpu);
  const elapsedMs = performance.now() - startMs;
  const paths = await system.gatewayCalls?.();
  const taken = (path: string): number => (paths?.[path] ?? 0) - (pathsBefore?.[path] ?? 0);
  const allTaken = Object.keys(paths ?? {}).reduce((sum, path) => sum + taken(path), 0);
  const used = (part: keyof DaemonCpu): number[] =>
    after.map((cpu, at) => cpu[part] - (before[at]?.[part] ?? 0));
  const perCall = (part: keyof DaemonCpu): number =>
    Math.round((1000 * used(part).reduce((a, b) => a + b)) / many.calls);
  return {
    'p50 ms, alone': one.p50Ms,
    [RATE]: many.perSecond,
    'p99 ms': many.p99Ms,
    ...(daemons.length > 0 && {
      'daemon µs': perCall('daemonMs'),
      'gateways µs': perCall('gatewaysMs'),
      'Raft busy %': Math.round((100 * Math.max(...used('mainMs'))) / elapsedMs),
    }),
    ...(paths && { 'queued %': Math.round((100 * taken('forwarded')) / allTaken) }),
    failed: one.failed + many.failed,
  };
}

/** Reports medians, except that failures are summed. */
function summaryOf(samples: readonly Sample[]): Sample {
  const cells = Object.keys(samples[0] ?? {}).map((column) => {
    const values = samples.map((sample) => sample[column] ?? Number.NaN);
    return [column, column === 'failed' ? values.reduce((a, b) => a + b) : median(values)];
  });
  return Object.fromEntries(cells);
}

export async function compare(
  systems: Readonly<Record<string, System>>,
  { rounds = 3, seconds = 2 }: Durations = {},
): Promise<void> {
  const loaded = new Map<number | undefined, { readonly system: System; readonly atMs: number }>();
  const noteLoad = (system: System): unknown =>
    loaded.set(system.daemons?.[0], { system, atMs: performance.now() });
  const samples = new Map<string, Sample[]>();
  for (let round = 0; round <= rounds; round++)
    for (const [name, system] of Object.entries(systems)) {
      if (round === 0) await wrk(system, CONNECTIONS, SECONDS.warmUp);
      else samples.set(name, [...(samples.get(name) ?? []), await measure(system, seconds)]);
      noteLoad(system);
      for (const [daemon, quiet] of loaded) {
        if (daemon === undefined || performance.now() - quiet.atMs < MAX_QUIET_MS) continue;
        await wrk(quiet.system, CONNECTIONS, 1);
        noteLoad(quiet.system);
      }
    }
  const summaries = new Map([...samples].map(([name, own]) => [name, summaryOf(own)]));
  const rateOf = (name: string): number => summaries.get(name)?.[RATE] ?? Number.NaN;
  const rows = Object.entries(systems).map(([name, { peer = '', goal }]) => {
    const ratio = Number((rateOf(name) / rateOf(peer)).toFixed(2));
    return [
      name,
      { ...summaries.get(name), ...(summaries.has(peer) && { peer, ratio, ...(goal && { goal }) }) },
    ];
  });
  console.log(`${CONNECTIONS} connections; CPU time is per call, without the function's own`);
  console.table(Object.fromEntries(rows));
}
