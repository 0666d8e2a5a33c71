/** Starts the self-test's victim as a node starts runs: same launcher, CPU pinning and partition manager. */

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import type { NodeEnforcement } from '../../../protocols/schema/capacity.ts';
import { fail, type Outcome } from '../../../protocols/schema/outcome.ts';
import { systemClock } from '../../base/os/adapters.ts';
import { DEFAULT_POOL_LIMITS } from '../../llc/allocation/types.ts';
import { type ChoiceOptions, type ChosenPartitions, choosePartitions } from '../../llc/choose-partitions.ts';
import type { LlcGeometry } from '../../llc/geometry.ts';
import type { Partitions } from '../../llc/partitions/types.ts';
import { coresOf } from '../../llc/sysfs.ts';
import { discoverTopology } from '../../llc/topology.ts';
import type { LlcDomain } from '../../llc/types.ts';
import { Allocation } from '../../worker/allocation.ts';
import { ProcessExecutor } from '../../worker/exec/process-executor.ts';
import type { UidLease } from '../../worker/isolation/types.ts';
import { IsolationError } from '../../worker/isolation/types.ts';
import { openLauncher } from '../../worker/launcher/open-launcher.ts';
import { MAX_NEIGHBOURS, startNeighbour } from '../../worker/profilers/trials/neighbour.ts';
import { attemptWorkload, type WorkloadPolicy } from '../../worker/workload.ts';
import { SILENT } from '../doctor/check-isolation.ts';
import { detectFreeResctrl, NODE_ID } from './resctrl.ts';
import { type Machine, SelftestError, type Testbed, type Trial } from './types.ts';
import { WORKLOAD } from './workload.ts';

const FILE_NAME = 'workload.cjs';
/** The time limit of one trial. */
const LIFETIME_MS = 300_000;

export interface TestbedOptions {
  readonly llc: ChoiceOptions['mode'];
  readonly geometry: LlcGeometry | null;
  readonly searchPath: string;
  readonly signal: AbortSignal;
}

interface Context {
  readonly executor: ProcessExecutor;
  readonly partitions: Partitions;
  readonly machine: Machine;
  readonly filePath: string;
  readonly signal: AbortSignal;
}

interface Program {
  readonly cpu: number;
  readonly bytes: number;
  readonly parameters: { readonly evictBytes: number; readonly ms: number };
  /** The partition to request. Null leaves the program in resctrl's root group. */
  readonly cache: Pick<WorkloadPolicy, 'ways' | 'sensitive' | 'exclusive'> | null;
}

/** `stack` owns everything that is opened. @throws SelftestError */
export async function openTestbed(options: TestbedOptions, stack: AsyncDisposableStack): Promise<Testbed> {
  const folder = await mkdtemp(join(tmpdir(), 'fsched-selftest-'));
  stack.defer(() => rm(folder, { recursive: true, force: true }));
  const filePath = join(folder, FILE_NAME);
  await writeFile(filePath, WORKLOAD);
  const chosen = await openPartitions(options, folder);
  const partitions = stack.use(chosen.partitions);
  await partitions.start();
  const launcher = await openLauncher({ folder: join(folder, 'launcher') }, SILENT);
  if (!launcher.ok) throw new IsolationError('LAUNCHER', launcher.error);
  const executor = new ProcessExecutor(
    { directory: join(folder, 'work'), searchPath: `${dirname(process.execPath)}:${options.searchPath}` },
    { clock: systemClock, logger: SILENT, launcher: stack.use(launcher.value) },
  );
  await executor.start();
  stack.defer(() => executor.stop());
  const machine = describe(chosen);
  const context = { executor, partitions, machine, filePath, signal: options.signal };
  return { machine, measure: (trial) => measure(trial, context) };
}

async function openPartitions(
  { llc, geometry, searchPath }: TestbedOptions,
  folder: string,
): Promise<ChosenPartitions> {
  await detectFreeResctrl();
  const files = { noteFile: join(folder, 'resctrl-root'), emulatorFile: join(folder, 'resctrl-emulated') };
  const topology = await discoverTopology({ geometry });
  const chosen = await choosePartitions(
    { ...files, mode: llc, searchPath, pool: DEFAULT_POOL_LIMITS, runBandwidth: false },
    { topology, nodeId: NODE_ID, clock: systemClock, logger: SILENT, onChange: () => {} },
  );
  if (!chosen.ok) throw new SelftestError(`--llc resctrl: ${chosen.error}`);
  return chosen.value;
}

/**
 * Selects the domain with the most CPUs, and one hardware thread per core, so that only the last-level cache is
 * shared.
 */
function describe({ topology, partitions, kind }: ChosenPartitions): Machine {
  const domain = topology.domains.reduce((a: LlcDomain, b) => (b.cpus.length > a.cpus.length ? b : a));
  const [victimCpu = domain.cpus[0] ?? 0, ...others] = coresOf(domain.cpus).flatMap(([first]) => first ?? []);
  const { state, reason, domains } = partitions.view();
  const { freeWays = 0, minWays = 1 } = domains.find(({ id }) => id === domain.id) ?? {};
  const holding: NodeEnforcement = kind === 'emulated' ? 'emulated' : 'enforced';
  return {
    cpuModel: topology.cpuModel,
    geometrySource: topology.source,
    domain,
    enforcement: state === 'holding' ? holding : 'unenforced',
    reason,
    freeWays,
    minWays,
    victimCpu,
    neighbourCpus: others.slice(0, MAX_NEIGHBOURS),
  };
}

async function measure(
  { bytes, ms, ways, hasNeighbours, isEvicted }: Trial,
  context: Context,
): Promise<number> {
  const { domain, victimCpu, neighbourCpus, enforcement } = context.machine;
  await using stack = new AsyncDisposableStack();
  const sweptBytes = 4 * domain.ways * domain.wayBytes;
  const neighbours = [];
  for (const cpu of hasNeighbours ? neighbourCpus : []) {
    const { enter } = await allocate(
      { cache: ways === null ? null : { ways: 1, sensitive: false } },
      context,
      stack,
    );
    const sizes = { fillBytes: sweptBytes, streamBytes: sweptBytes / neighbourCpus.length };
    const neighbour = stack.use(
      await startNeighbour({ cpu, ...sizes, limitMs: LIFETIME_MS, signal: context.signal }),
    );
    if (neighbour === null)
      throw new SelftestError(
        'a neighbour did not start; it needs free memory, and taskset and chrt (util-linux)',
      );
    await enter?.(neighbour.pid);
    await neighbour.set('stream');
    neighbours.push(neighbour);
  }
  const cache = ways === null ? null : { ways, sensitive: true, exclusive: true };
  const victim = await launch(
    { cpu: victimCpu, bytes, parameters: { evictBytes: isEvicted ? sweptBytes : 0, ms }, cache },
    context,
    stack,
  );
  const end = await victim.process.ended;
  const nanoseconds = Number.parseFloat(new TextDecoder().decode(end?.stdout.bytes));
  const totals = await Promise.all(neighbours.map((neighbour) => neighbour.set('alone')));
  if (!(nanoseconds > 0) || totals.includes(null))
    throw new SelftestError(
      'a test program ended early; check that free memory is at least 5 times the cache size',
    );
  const standing = victim.lease?.recorded;
  if (enforcement === 'enforced' && standing !== undefined && standing.enforcement !== 'enforced')
    throw new SelftestError(`the partition was not enforced: ${standing.reason}`);
  return nanoseconds;
}

async function allocate(
  { bytes = 0, parameters, cache }: Partial<Program>,
  context: Context,
  stack: AsyncDisposableStack,
) {
  const workload = attemptWorkload({
    runId: crypto.randomUUID(),
    attempt: 1,
    term: 1,
    taskId: NODE_ID,
    sha256: '',
    fileName: FILE_NAME,
    command: basename(process.execPath),
    inputSize: bytes,
    parameters: JSON.stringify(parameters ?? null),
    secrets: [],
    timeLimitMs: LIFETIME_MS,
    measure: null,
    domain: context.machine.domain.id,
    ...(cache ?? { ways: 1, sensitive: false }),
  });
  const allocateUser = async (runId: string, attempt: number): Promise<Outcome<UidLease, string>> => {
    const allocated = await context.executor.allocateUser(runId, attempt);
    return allocated.ok ? allocated : fail(allocated.error.message);
  };
  const allocation = new Allocation(workload, {
    ...context,
    executor: { allocateUser },
    onChange: () => {},
    logger: SILENT,
  });
  stack.defer(() => allocation.release(true));
  const refusal = (cache && (await allocation.acquireWays())) ?? (await allocation.acquireUser());
  const { user, enter, lease } = allocation;
  if (user === null) throw new SelftestError(`a test program got no resources: ${refusal?.message}`);
  return { workload, user, enter, lease };
}

async function launch(program: Program, context: Context, stack: AsyncDisposableStack) {
  const { executor, filePath, signal } = context;
  const { workload, user, enter, lease } = await allocate(program, context, stack);
  const kill = new AbortController();
  const launched = await executor.launch(
    {
      ...workload,
      name: workload.job.runId,
      attempt: 1,
      filePath,
      outputLimitBytes: 4096,
      cpus: [program.cpu],
      user,
      enter,
    },
    AbortSignal.any([kill.signal, signal]),
  );
  if (!launched.ok) throw new SelftestError(`a test program did not start: ${launched.error.message}`);
  stack.defer(async () => {
    kill.abort();
    await launched.value.ended;
  });
  if (launched.value.cpus.length === 0)
    throw new SelftestError('programs cannot be pinned to a CPU here; install taskset (util-linux)');
  return { process: launched.value, lease };
}
