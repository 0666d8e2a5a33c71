/**
 * Measures what CPU shares and the protection of calls cost the daemon on a modelled server: this process's CPU time
 * in the node's code, plus the node's kernel operations at their cost on this machine. The cost of an empty step and of
 * the fake files is subtracted. It needs Python and a writable cgroup v2.
 * Run: `npm run bench -- protection [--only TEXT] [--seconds N] [--operations]`.
 *
 * Calls go to random processes of 20 tenants, and compute for 20 ms. Of the processes, 5 % have a target and are
 * sensitive, 5 % have a thread per CPU, and half of the others have 7 threads. A tenth stream, and three tenths have a
 * small pressure.
 */
import { parseArgs } from 'node:util';
import { readSmallFile } from '../../../node/base/os/procfs.ts';
import { randomFrom } from '../../../predictor/random.ts';
import { type CostMs, costOf, cpuMs, measureCosts } from './kernel-costs.ts';
import { CPUS, DOMAINS, modelServer, STEP_MS } from './server.ts';

const COMPUTE_MS = 20;
const WARM_UP_MS = 6000;
const EMPTY_STEPS = 5000;
const USUAL = {
  processes: 2000,
  callsPerSecond: 3000,
  /** How long each call waits for I/O, halfway through. */
  waitMs: 0,
  knowsPressure: true,
  hasCgroups: true,
  hasResctrl: false,
};
type Scenario = typeof USUAL;
const SCENARIOS: Readonly<Record<string, Partial<Scenario>>> = {
  '500 processes': { processes: 500 },
  '2,000 processes': {},
  '8,000 processes': { processes: 8000 },
  'unknown pressures': { knowsPressure: false },
  'calls wait 200 ms': { waitMs: 200 },
  'resctrl, calls wait': { waitMs: 200, hasResctrl: true },
  'CPUs overloaded': { callsPerSecond: 7000 },
  'no cgroups': { hasCgroups: false },
};

type Server = ReturnType<typeof modelServer>;
type Instance = ReturnType<Server['add']>;

interface Call extends Instance {
  readonly startCpuMs: number;
  waitMs: number;
  end?: () => void;
}

function populate(
  server: Server,
  { processes, knowsPressure }: Scenario,
  draw: (count: number) => number,
): Instance[] {
  return Array.from({ length: processes }, (_, index) => {
    const pressure = [1, 0.05, 0.05, 0.05][draw(10)] ?? 0;
    return server.add(index % DOMAINS, draw(20) === 0 ? CPUS : 1 + 6 * draw(2), {
      tenant: { name: `tenant${draw(20)}`, weights: [1] },
      ...(knowsPressure && { pressure }),
      ...(Math.floor(index / DOMAINS) % 20 === 10 && { maxSlowdown: 1.1, sensitivity: 1.5 }),
    });
  });
}

/** Sets the call's demand for the next step. Returns whether the call has finished. */
function advance(call: Call): boolean {
  const usedMs = call.program.cpuMs - call.startCpuMs;
  const waits = usedMs >= COMPUTE_MS / 2 && call.waitMs > 0;
  if (waits) call.waitMs -= STEP_MS;
  call.program.demand = waits || usedMs >= COMPUTE_MS ? 0 : 1;
  return usedMs >= COMPUTE_MS;
}

/** Counts the calls with a target that compute, and those among them that do so beside a streamer without one. */
function exposureOf(calls: Iterable<Call>) {
  const running = [...calls].filter(({ program }) => program.demand > 0 && !program.isPaused);
  const { targets = [], others = [] } = Object.groupBy(running, ({ priority }) =>
    priority.cpuClass === 'target' ? 'targets' : 'others',
  );
  const noisy = new Set(
    others.filter(({ priority }) => (priority.policy.pressure ?? 1) === 1).map(({ domain }) => domain),
  );
  return { computing: targets.length, exposed: targets.filter(({ domain }) => noisy.has(domain)).length };
}

/** What the model itself adds to a step and to an operation. Warm caches make both lower bounds. */
async function measureOverhead(costMs: CostMs) {
  using server = modelServer(USUAL, costMs);
  let stepMs = 0;
  for (let step = -EMPTY_STEPS; step < EMPTY_STEPS; step++) {
    const beforeMs = cpuMs();
    server.enterNode();
    cpuMs();
    await server.runNode();
    if (step >= 0) stepMs += (cpuMs() - beforeMs) / EMPTY_STEPS;
  }
  const path = `/model/${server.add(0, 1, {}).program.pid}/cpu.stat`;
  return {
    stepMs,
    operationMs: Math.min(...Array.from({ length: 20 }, () => costOf(() => readSmallFile(path)))),
  };
}

async function measure(scenario: Scenario, durationMs: number, costMs: CostMs) {
  const { stepMs, operationMs } = await measureOverhead(costMs);
  using server = modelServer(scenario, costMs);
  const random = randomFrom(1);
  const draw = (count: number): number => Math.floor(count * random());
  const idle = populate(server, scenario, draw);
  const calls = new Set<Call>();
  const total = { codeMs: 0, startMs: 0, starts: 0, computing: 0, exposed: 0 };
  for (let nowMs = -WARM_UP_MS; nowMs < durationMs; nowMs += STEP_MS) {
    if (nowMs === 0) server.kernel.byOperation.clear();
    const { computing, exposed } = exposureOf(calls);
    server.runPrograms();
    const finished = [...calls].filter(advance);
    const arrived = Array.from({ length: (scenario.callsPerSecond * STEP_MS) / 1000 })
      .flatMap(() => idle.splice(draw(idle.length), 1))
      .map(
        ({ domain, program, priority }): Call => ({
          domain,
          program,
          priority,
          startCpuMs: program.cpuMs,
          waitMs: scenario.waitMs,
        }),
      );
    for (const call of arrived) {
      if (call.program.times.length === CPUS) call.program.moveTo(draw(CPUS));
      call.program.demand = 1;
      calls.add(call);
      call.domain.programs.add(call.program);
    }
    for (const call of finished) {
      calls.delete(call);
      call.domain.programs.delete(call.program);
    }
    idle.push(...finished);
    const { count, totalMs: kernelMs } = server.kernel;
    const beforeMs = cpuMs();
    server.enterNode();
    for (const call of arrived) call.end = call.priority.begin('call');
    const startMs = cpuMs() - beforeMs + server.kernel.totalMs - kernelMs;
    for (const call of finished) call.end?.();
    await server.runNode();
    if (nowMs < 0) continue;
    total.codeMs += cpuMs() - beforeMs - stepMs - operationMs * (server.kernel.count - count);
    total.startMs += startMs;
    total.starts += arrived.length;
    total.computing += computing;
    total.exposed += exposed;
  }
  return { ...total, operations: [...server.kernel.byOperation] };
}

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: '' },
    seconds: { type: 'string', default: '6' },
    operations: { type: 'boolean' },
  },
});
const durationMs = 1000 * Number(values.seconds);
const percent = (part: number, whole = durationMs): string => `${((100 * part) / whole).toFixed(1)} %`;
const print = (name: string, ...cells: string[]): void =>
  console.log(name.padEnd(20) + cells.map((cell) => cell.padStart(12)).join(''));

const costMs = await measureCosts(CPUS);
// A daemon's code has long been compiled.
await measure(USUAL, WARM_UP_MS, costMs);
console.log(
  `${CPUS} CPUs in ${DOMAINS} domains, by default with ${USUAL.processes} processes and ${USUAL.callsPerSecond} calls/s`,
);
console.log('exposed: the time that calls with a target compute beside a heavy or unknown neighbour');
print('', 'of one CPU', 'code', 'kernel', 'call start', 'exposed');
for (const [name, changes] of Object.entries(SCENARIOS)) {
  if (!name.includes(values.only)) continue;
  const { codeMs, startMs, starts, exposed, computing, operations } = await measure(
    { ...USUAL, ...changes },
    durationMs,
    costMs,
  );
  const kernelMs = operations.reduce((sum, [, ms]) => sum + ms, 0);
  const start = `${((1000 * startMs) / starts).toFixed(1)} µs`;
  print(
    name,
    percent(codeMs + kernelMs),
    percent(codeMs),
    percent(kernelMs),
    start,
    percent(exposed, computing),
  );
  if (values.operations)
    for (const [operation, ms] of operations)
      print(`  ${operation}`, `${(1000 * costMs(operation, 1)).toFixed(1)} µs`, '', percent(ms));
}
