/**
 * Checks that three daemons level off in their use of resources under mixed traffic:
 *
 *     npm run bench -- soak [--minutes 60 --rate 20]
 *
 * Each kind of request arrives `--rate` times a second, and large bodies and writes to a volume a twentieth as often.
 * An application with workers and one with the volume are deployed twice a minute.
 * The third node restarts every few minutes. The other two never restart, so that their leaks add up. Resident
 * size hides a slow leak, so their live heaps are measured too, after a forced collection every tenth of the
 * time. So are the parts of the first node's data directory.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { AS_SHIPPED, TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { RabbitMq } from '../../support/rabbitmq.ts';
import { addProbedNode } from '../probed-node.ts';
import { diskUse, RESOURCES, type Sample, sample } from './resources.ts';
import { prepareTraffic } from './traffic.ts';

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '60' }, rate: { type: 'string', default: '20' } },
});
const DURATION_MS = 60_000 * Number(values.minutes);
const SAMPLES = 60;
/** With low limits, the nodes reach them sooner. Growth beyond the limits is a leak. */
const RETENTION = ['--keep-runs', '1000', '--keep-logs-bytes', '4MiB', '--bundle-cache-bytes', '1MiB'];

await using broker = await RabbitMq.create();
await broker.start();
const flags = [...AS_SHIPPED, ...RETENTION, '--rate-limit', 'none', '--allow-dial', '127.0.0.1'];
await using cluster = await TestCluster.create(flags);
const probed = [await addProbedNode(cluster), await addProbedNode(cluster)];
await cluster.join();
await cluster.untilVoters(3);
using user = new FunctionUser(cluster.first);
const { requests, heavyRequests, exportVolume, countRows, deploy, restart, backlog } = await prepareTraffic(
  cluster,
  user,
  broker,
);

const beganMs = performance.now();
const outcomes = new Map<string, number>();

/** Starts `action` every `periodMs` until the end, and counts how it ends. */
async function repeat(name: string, periodMs: number, action: () => Promise<unknown>): Promise<void> {
  const pending = new Set<Promise<void>>();
  for (let dueMs = periodMs; dueMs <= DURATION_MS; dueMs += periodMs) {
    await sleep(Math.max(0, beganMs + dueMs - performance.now()));
    const counted = action()
      .then(
        () => name,
        (error: Error) => `${name} failed: ${error.message.replace(/\s+/g, ' ').slice(0, 160)}`,
      )
      .then((outcome) => {
        outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
        pending.delete(counted);
      });
    pending.add(counted);
  }
  await Promise.all(pending);
}

const samples: Sample[] = [];
const memories: NodeJS.MemoryUsage[][] = [];
const disksMiB: Map<string, number>[] = [];
const printRow = (label: string, row: Sample): void =>
  console.log(
    label.padEnd(14) +
      RESOURCES.map((name) =>
        row[name]
          .map((value) => value.toFixed(0).padStart(5))
          .join('')
          .padEnd(20),
      ).join(''),
  );

console.log('minute'.padEnd(16) + RESOURCES.map((name) => name.padEnd(20)).join(''));
await Promise.all([
  ...Object.entries(requests).map(([name, send]) => repeat(name, 1000 / Number(values.rate), send)),
  ...Object.entries(heavyRequests).map(([name, send]) => repeat(name, 20_000 / Number(values.rate), send)),
  repeat('volume export', 110_000, exportVolume),
  repeat('deploy', 30_000, deploy),
  repeat('restart', 185_000, restart),
  repeat('heap sample', DURATION_MS / 10, async () =>
    memories.push(await Promise.all(probed.map(({ readMemory }) => readMemory()))),
  ),
  repeat('disk sample', DURATION_MS / 10, async () => disksMiB.push(await diskUse(cluster.first.dataDir))),
  repeat('sample', DURATION_MS / SAMPLES, async () => {
    const row = await sample(cluster.nodes);
    samples.push(row);
    printRow(((performance.now() - beganMs) / 60_000).toFixed(1), row);
  }),
]);

console.log('\nMedians');
for (const quarter of [0, 1, 2, 3]) {
  const part = samples.slice((quarter * samples.length) / 4, ((quarter + 1) * samples.length) / 4);
  const mediansOf = (name: keyof Sample): number[] =>
    cluster.nodes.map(
      (_, node) => part.map((row) => row[name][node] ?? 0).sort((a, b) => a - b)[part.length >> 1] ?? 0,
    );
  printRow(
    `quarter ${quarter + 1}`,
    Object.fromEntries(RESOURCES.map((name) => [name, mediansOf(name)])) as Sample,
  );
}
console.log('\nAfter a collection, MiB of the first / second node:');
for (const kind of ['heapUsed', 'heapTotal', 'external', 'rss'] as const) {
  const cells = memories.map((nodes) => nodes.map((usage) => Math.round(usage[kind] / 2 ** 20)).join('/'));
  console.log(kind.padEnd(14) + cells.map((cell) => cell.padStart(9)).join(''));
}
console.log("\nThe first node's data directory, MiB:");
for (const name of [...(disksMiB.at(-1)?.keys() ?? [])].sort())
  console.log(
    name.padEnd(14) + disksMiB.map((disk) => (disk.get(name) ?? 0).toFixed(1).padStart(6)).join(''),
  );
console.log();
for (const [outcome, count] of [...outcomes].sort()) console.log(`${String(count).padStart(8)} ${outcome}`);
console.log(`${String(await backlog()).padStart(8)} messages are left in the queue`);
for (const [note, count] of await countRows())
  console.log(`${String(count).padStart(8)} rows of the volume say ${note}`);
