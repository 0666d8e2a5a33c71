/**
 * `fsched selftest calls` runs the noisy-neighbour experiment on one LLC domain.
 *
 * A node with resctrl gives a partition to every call with a target, so it cannot show CPU priority alone. The
 * conditions without a partition therefore run on a node with `--llc unenforced`, and the partition on a second node on
 * the same CPUs. Each round uses both nodes in random order, and one idles while the other is measured.
 */
import type { Explanation } from '../../client/index.ts';
import { systemClock } from '../../node/base/os/adapters.ts';
import { searchPathOf } from '../../node/base/os/search-path.ts';
import type { Environment, NodeConfig } from '../../node/daemon/config/config.ts';
import { detectFreeResctrl, timeMaskWrites } from '../../node/daemon/selftest/resctrl.ts';
import { RealResctrl } from '../../node/llc/resctrl/real.ts';
import { coresOf } from '../../node/llc/sysfs.ts';
import { discoverTopology } from '../../node/llc/topology.ts';
import type { LlcDomain } from '../../node/llc/types.ts';
import { randomFrom } from '../../predictor/random.ts';
import type { Interval } from '../../protocols/schema/interference.ts';
import { waitFor } from '../demo/demo-cluster.ts';
import {
  CASES,
  type Case,
  measureRound,
  type Round,
  shuffled,
  TARGET,
} from '../demo/neighbours/experiment.ts';
import { streamProgram } from '../demo/neighbours/programs.ts';
import { type TemporaryNodes, withTemporaryNodes } from '../demo/neighbours/temporary-nodes.ts';
import {
  addTenant,
  deployStreamers,
  type MeasuredNode,
  rigOf,
  type Victim,
  warmUp,
} from '../demo/neighbours/tenants.ts';
import { note } from '../output.ts';
import { type Evidence, type Findings, findingsOf, partitioned, STREAMERS } from './findings.ts';
import { type Load, loadFor } from './load.ts';
import { builtInSubject, type OwnFunction, ownSubject, type Subject } from './subject.ts';

/** These settings override the function's own, so that all calls of a copy reach the same warm process. */
const ONE_PROCESS = { min_instances: 1, max_instances: 1 };

export interface CallsOptions {
  /** Null selects the built-in function. */
  readonly own: OwnFunction | null;
  readonly llc: NodeConfig['llc'];
  readonly rounds: number;
  readonly environment: Environment;
}

export interface CallsReport extends Findings {
  readonly cpuModel: string;
  readonly domain: LlcDomain;
  readonly load: Load;
  /** The path of the user's function. */
  readonly path: string | null;
  readonly rounds: number;
  readonly maxSlowdown: number;
  /** The predicted ways for `maxSlowdown`. Null if the node could not observe the function. */
  readonly neededWays: number | null;
  /** How the node gave CPU priority, as `limits.shares` of GET /healthz names it. */
  readonly cpuShares: string | null;
  /** Null without the real resctrl. */
  readonly maskWriteMs: Interval | null;
}

interface Partitioning {
  /** Why there are no partitions. Null if there are real or emulated ones. */
  readonly noPartitions: string | null;
  /** Null unless the partitions are real. */
  readonly resctrl: RealResctrl | null;
}

/** @throws CliError */
export async function testCalls(options: CallsOptions): Promise<CallsReport> {
  const { own, rounds, environment } = options;
  const { domains, cpuModel } = await discoverTopology();
  const domain = domains.reduce((a, b) => (b.cpus.length > a.cpus.length ? b : a));
  const load = loadFor(coresOf(domain.cpus), domain.ways * domain.wayBytes);
  return withTemporaryNodes({ name: 'self-test', cpus: load.cpus, environment }, async (nodes) => {
    const partitioning = await findPartitioning(options);
    await using resctrl = partitioning.resctrl;
    if (own !== null)
      note(
        `the test deploys copies of ${own.path} and calls them many times, which repeats the function's side effects`,
      );
    const maskWriteMs =
      resctrl && (await nodes.uninterrupted(() => timeMaskWrites(resctrl, domain.id, systemClock)));
    const evidence = await measure(options, load, partitioning, nodes);
    return {
      cpuModel,
      domain,
      load,
      path: own?.path ?? null,
      rounds,
      maxSlowdown: evidence.maxSlowdown,
      neededWays: evidence.prediction.cache_need.ways,
      cpuShares: evidence.cpuShares,
      maskWriteMs,
      ...findingsOf(evidence),
    };
  });
}

async function findPartitioning({ llc, environment }: CallsOptions): Promise<Partitioning> {
  const found = await detectFreeResctrl();
  if (llc === 'unenforced') return { noPartitions: 'the test ran with --llc unenforced', resctrl: null };
  if (llc === 'emulated') return { noPartitions: null, resctrl: null };
  if (found.kind === 'usable')
    return {
      noPartitions: null,
      resctrl: new RealResctrl({ root: found.root, searchPath: searchPathOf(environment) }),
    };
  if (llc === 'resctrl') throw new Error(`--llc resctrl: ${found.message}`);
  return { noPartitions: found.message, resctrl: null };
}

async function measure(
  { own, llc, rounds: count }: CallsOptions,
  load: Load,
  { noPartitions, resctrl }: Partitioning,
  nodes: TemporaryNodes,
): Promise<Evidence & Pick<CallsReport, 'cpuShares'> & { readonly prediction: Explanation }> {
  const subject = own === null ? builtInSubject(load.searchMib) : ownSubject(own);
  const random = randomFrom(1);
  note('observing the function on a node without partitions');
  const node = await nodes.start('unenforced');
  const victim = await deployPair(node, subject);
  const sides: [Side, ...Side[]] = [await prepare(node, victim, CASES, load)];
  if (noPartitions === null) {
    note('observing the function on a node with partitions');
    const masks = await resctrl?.read('schemata');
    // A partition outlasts its calls by up to 2 s, and the other node's programs would lack its ways meanwhile.
    const released = () =>
      waitFor(
        'the partition to be released',
        async () => (await resctrl?.read('schemata')) === masks || null,
      );
    const second = await nodes.start(llc);
    const side = await prepare(second, await deployCopy(second, subject, victim), ['full'], load);
    await released();
    // The first side supplies the prediction, which must be the one that sized the partition.
    sides.unshift({
      prediction: side.prediction,
      async measure() {
        const blocks = await side.measure(random);
        await released();
        return blocks.map((block) => ({ ...block, beside: partitioned(block.beside) }));
      },
    });
  }
  const rounds = await nodes.repeat(count, async () => {
    const parts: Round[] = [];
    for (const side of shuffled(sides, random)) parts.push(await side.measure(random));
    return parts.flat();
  });
  const health = await victim.client.get('/healthz', { accepts: [503] });
  const cpuShares = 'limits' in health ? (health.limits?.shares ?? null) : null;
  return {
    rounds,
    cpuShares,
    maxSlowdown: targetOf(victim.task),
    prediction: sides[0].prediction,
    noPartitions,
  };
}

const targetOf = ({ settings }: Victim['task']): number => settings?.max_slowdown ?? TARGET;

/** Deploys the function without and with a target. The target is that of its fsched.json, if that has one. */
async function deployPair(node: MeasuredNode, subject: Subject): Promise<Victim> {
  const client = await addTenant(node, 'victim');
  const plain = await subject.deploy(client, { ...ONE_PROCESS, name: 'plain' });
  if (plain.settings?.max_slowdown !== undefined)
    await client.patch('/functions/{name}', {
      path: { name: 'plain' },
      body: { max_slowdown: null, skip_release: true },
    });
  const task = await subject.deploy(client, {
    ...ONE_PROCESS,
    name: 'target',
    max_slowdown: targetOf(plain),
  });
  const rig = rigOf(node, (hasTarget, steps) => subject.call(client, hasTarget ? 'target' : 'plain', steps));
  return { client, task, rig, pace: await subject.pace(rig) };
}

/** Deploys the function with a target on another node, with the same work per call. */
async function deployCopy(node: MeasuredNode, subject: Subject, original: Victim): Promise<Victim> {
  const client = await addTenant(node, 'victim');
  const task = await subject.deploy(client, {
    ...ONE_PROCESS,
    name: 'target',
    max_slowdown: targetOf(original.task),
  });
  const rig = rigOf(node, (_, steps) => subject.call(client, 'target', steps));
  return { client, task, rig, pace: original.pace };
}

/** One node's part of the experiment. */
interface Side {
  readonly prediction: Explanation;
  measure(random: () => number): Promise<Round>;
}

/** Lets the node observe the victim, and deploys its neighbours. */
async function prepare(
  node: MeasuredNode,
  victim: Victim,
  cases: readonly Case[],
  load: Load,
): Promise<Side> {
  const { client, task, rig, pace } = victim;
  const explain = async (): Promise<Explanation> =>
    JSON.parse(await client.text('/predictor/explain', { query: { task_id: task.task_id } }));
  await warmUp(victim, async () => (await explain()).slowdown.length > 0);
  const tenant = await addTenant(node, 'neighbour');
  const neighbours = [
    await deployStreamers(tenant, STREAMERS, streamProgram(load.streamMib), load.streamers),
  ];
  return {
    prediction: await explain(),
    measure: (random) => measureRound({ ...pace, cases, neighbours }, rig, random),
  };
}
