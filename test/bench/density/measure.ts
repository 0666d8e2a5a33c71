/**
 * Measures idle instances on a machine with systemd and swap. `main.ts` starts it, there or in a guest:
 *
 *     node measure.ts APPS_DIRECTORY BUNDLE BASELINE_BUNDLE
 *
 * The node gets 1 GiB. A function that holds over half of that makes it page out the applications, as hundreds of other
 * functions would. Reads are counted for the whole machine, because a prefetch is not charged to the instance.
 */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { getUrl, readAll, urlAt } from '../../support/streaming/client.ts';
import { quantile } from '../statistics.ts';
import { deploySource } from '../traffic/testbed.ts';
import { APPS } from './apps.ts';

const MIB = 1024 ** 2;
const NODE_MIB = 1024;
const WAKES = 4;
const COLD_STARTS = 3;
const GOAL = 0.15;
/** An instance is frozen by then, and a prefetch has ended. */
const SETTLE_MS = 3000;
const PATIENT = { time_limit_seconds: 300, max_instances: 1, url: 'public' };
const BALLAST = `def handler(event, context):
    global held
    held = b"x" * (event["mib"] * ${MIB})
`;

const [appsDirectory = '', bundle = '', baseline = ''] = process.argv.slice(2);
const median = (sample: readonly number[]): number => quantile(sample, 0.5);
const counter = (file: string, name: string): number =>
  Number(new RegExp(`^${name} (\\d+)`, 'm').exec(readFileSync(file, 'utf8'))?.[1] ?? assert.fail(name));

class App {
  readonly name: string;
  readonly #node: DaemonProcess;
  /** The cgroup of its first instance. */
  #cgroup = '';

  constructor(name: string, node: DaemonProcess) {
    this.name = name;
    this.#node = node;
  }

  async start(config: object): Promise<void> {
    const { name } = this;
    const code = readFileSync(join(appsDirectory, `${name}.tar`));
    await deploySource(this.#node, code, { name, file_name: 'code.tar', ...PATIENT, ...config });
    // A call gives up before an emulated machine has unpacked the code.
    await eventually(`the first response of ${name}`, () => this.call());
    // A node compiles a version's code in the background, which later starts use.
    for (let count = 0; count < 10; count++) await this.call();
    const own = readFileSync(`/proc/${this.#node.pid}/cgroup`, 'utf8').trim().slice('0::'.length);
    const { id } = await this.instance();
    this.#cgroup =
      globSync(join('/sys/fs/cgroup', dirname(own), `*/*${id}*`))[0] ?? assert.fail(`${name} has no cgroup`);
  }

  /** Returns the latency. */
  async call(): Promise<number> {
    const startMs = performance.now();
    const response = await getUrl(urlAt(this.#node, this.name));
    const { text } = await readAll(response);
    assert.equal(response.statusCode, 200, text);
    return performance.now() - startMs;
  }

  async instance(): Promise<{ id: string; paged?: boolean }> {
    return (await this.#node.get(`/functions/${this.name}/stats`)).json.instances[0];
  }

  /** What the kernel cannot drop: anonymous pages, and its own memory for the instance. */
  get mib(): number {
    const stat = join(this.#cgroup, 'memory.stat');
    return (
      ['active_anon', 'inactive_anon', 'kernel'].reduce((sum, name) => sum + counter(stat, name), 0) / MIB
    );
  }

  async wake() {
    const read = (): number[] => [
      counter(join(this.#cgroup, 'memory.stat'), 'pgmajfault'),
      counter('/proc/vmstat', 'pswpin'),
      counter('/proc/vmstat', 'pgpgin'),
    ];
    const idleMib = this.mib;
    const before = read();
    const ms = await this.call();
    await sleep(SETTLE_MS);
    const [faults = 0, pages = 0, kib = 0] = read().map((count, at) => count - (before[at] ?? 0));
    return { idleMib, ms, faults, pages, readMib: kib / 1024 };
  }

  async startCold(): Promise<number> {
    await this.#node.request(`/instances/${(await this.instance()).id}`, { method: 'DELETE' });
    await eventually(`the end of ${this.name}`, async () => (await this.instance()) === undefined);
    await sleep(SETTLE_MS);
    return this.call();
  }
}

async function startApps(stack: AsyncDisposableStack, program: string) {
  const flags = ['--function-urls', '127.0.0.1:0', '--election-timeout-ms', '30000'];
  const cluster = stack.use(await TestCluster.create(flags, program));
  const scope = ['systemd-run', '--scope', '--quiet', '-pDelegate=yes', `-pMemoryMax=${NODE_MIB}M`];
  const node = await cluster.add([], undefined, scope);
  stack.defer(async () => void (await node.kill('SIGTERM')));
  await cluster.untilVoters(1);
  const apps: App[] = [];
  for (const [name, config] of Object.entries(APPS)) {
    const app = new App(name, node);
    await app.start(config);
    apps.push(app);
  }
  await sleep(SETTLE_MS);
  return { node, apps };
}

async function measureBaseline(): Promise<number[]> {
  await using stack = new AsyncDisposableStack();
  return (await startApps(stack, baseline)).apps.map(({ mib }) => mib);
}

async function pageOut(node: DaemonProcess, apps: readonly App[]): Promise<void> {
  const hold = async (mib: number): Promise<void> =>
    assert.equal((await node.post('/functions/ballast/invoke', { mib })).status, 200);
  await hold(NODE_MIB / 2 + 8);
  for (const app of apps) await eventually(`${app.name} is paged`, async () => (await app.instance()).paged);
  await hold(0);
  await sleep(SETTLE_MS);
}

const baselineMib = await measureBaseline();
await using stack = new AsyncDisposableStack();
const { node, apps } = await startApps(stack, bundle);
// With a minimum, it is paged last.
const ballast = { name: 'ballast', file_name: 'ballast.py', min_instances: 1, ...PATIENT };
await deploySource(node, BALLAST, ballast);
const wakes = new Map(apps.map((app) => [app, [] as Awaited<ReturnType<App['wake']>>[]]));
for (let round = 0; round < WAKES; round++) {
  await pageOut(node, apps);
  for (const [app, own] of wakes) own.push(await app.wake());
}
for (const [at, app] of apps.entries()) {
  const [first = assert.fail(), ...later] = wakes.get(app) ?? [];
  const usual = (field: keyof typeof first): number => median(later.map((each) => each[field]));
  const coldMs: number[] = [];
  while (coldMs.length < COLD_STARTS) coldMs.push(await app.startCold());
  const describe = (read: typeof usual): string =>
    `${read('faults')} major faults, ${read('pages')} pages from swap, ${read('readMib').toFixed(1)} MiB read, ${read('ms').toFixed(0)} ms`;
  console.log(`${app.name}
  idle memory   ${usual('idleMib').toFixed(1)} MiB, and ${baselineMib[at]?.toFixed(1)} MiB in the baseline
  first wake    ${describe((field) => first[field])}
  later wakes   ${describe(usual)}
  cold start    ${median(coldMs).toFixed(0)} ms, of which a wake takes ${(usual('ms') / median(coldMs)).toFixed(2)} (goal: at most ${GOAL})`);
}
