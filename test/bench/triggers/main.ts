/**
 * Sets the rate of event sources beside that of plain consumers, and follows the daemon's memory under a backlog.
 * Needs Java and Maven.
 *
 *     npm run bench -- triggers [sqs] [kafka] [nodes] [--rounds 3]
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { AWS_KEYS, ElasticMq } from '../../support/elasticmq.ts';
import { SourceSite } from '../../support/event-sources.ts';
import { Kafka } from '../../support/kafka.ts';
import { quantile } from '../statistics.ts';
import { consumeQueue, consumeTopic, type Progress } from './plain.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { rounds: { type: 'string', default: '3' } },
});
const BODY = 'x'.repeat(100);
const QUEUED = 40_000;
const RECORDS = 1_000_000;
const PARTITIONS = 10;

type Count = () => Promise<number>;

/**
 * Returns the messages per second after the first fifth, which leaves out the start. The final count is left out too,
 * because it is reported up to a whole interval after the work has ended.
 */
async function rateOf(total: number, count: Count): Promise<number> {
  const seenAtMs = new Map<number, number>();
  for (let now = 0; now < total; now = await delay(100).then(count))
    if (now >= 0.2 * total && !seenAtMs.has(now)) seenAtMs.set(now, performance.now());
  const [first, ...later] = seenAtMs;
  const last = later.at(-1);
  assert.ok(first && last, 'the backlog was drained too quickly to measure');
  return (1000 * (last[0] - first[0])) / (last[1] - first[1]);
}

async function plainRate(total: number, consume: (progress: Progress) => Promise<void>): Promise<number> {
  const progress = { count: 0 };
  return (await Promise.all([rateOf(total, async () => progress.count), consume(progress)]))[0];
}

async function start(nodes: number, body = ''): Promise<SourceSite> {
  const site = await new SourceSite().start(nodes);
  site.user.write({ 'sink.mjs': `export const handler = async () => { ${body} };` });
  await site.user.ok('deploy', 'sink.mjs', '--concurrency', '64');
  return site;
}

async function sourceRate(site: SourceSite, total: number, fields: object, count: Count): Promise<number> {
  await site.add('bench', { function_name: 'sink', ...fields });
  return rateOf(total, count).finally(() => site.remove('bench'));
}

async function compare(
  title: string,
  plain: () => Promise<number>,
  own: () => Promise<number>,
): Promise<void> {
  const pairs: [number, number][] = [];
  for (let round = 0; round < Number(values.rounds); round++) pairs.push([await plain(), await own()]);
  const median = (of: (pair: [number, number]) => number): number => quantile(pairs.map(of), 0.5);
  const rates = `fsched ${Math.round(median(([, b]) => b))}/s, plain ${Math.round(median(([a]) => a))}/s`;
  console.log(`${title}: ${rates}, ratios ${pairs.map(([a, b]) => (b / a).toFixed(2)).join(' ')}`);
}

async function filledQueue(broker: ElasticMq, total: number): Promise<string> {
  const url = await broker.queue(`bench-${Date.now()}`);
  await broker.send(url, Array(total).fill(BODY));
  return url;
}

/** A status is up to two seconds old, so the benchmark takes each new count at the moment when it appears. */
const succeeded =
  (site: SourceSite): Count =>
  async () =>
    (await site.status('bench')).succeeded;

async function queueRate(site: SourceSite, broker: ElasticMq, total: number): Promise<number> {
  const fields = { sqs: { queue_url: await filledQueue(broker, total) }, credentials: AWS_KEYS };
  return sourceRate(site, total, fields, succeeded(site));
}

async function sqs(): Promise<void> {
  await using broker = await new ElasticMq().start({ isDurable: false });
  await using site = await start(1);
  const plain = async (): Promise<number> => {
    const url = await filledQueue(broker, QUEUED);
    return plainRate(QUEUED, (progress) => consumeQueue(broker, url, progress));
  };
  await compare('SQS, batches of 10', plain, () => queueRate(site, broker, QUEUED));
}

async function kafka(): Promise<void> {
  await using broker = await new Kafka().start();
  await using site = await start(1);
  const topic = await broker.topic('bench', PARTITIONS);
  const value = Buffer.from(BODY);
  await broker.send(
    topic,
    Array.from({ length: RECORDS }, (_, at) => ({ value, partition: at % PARTITIONS })),
  );
  const residentMiB = (): number =>
    Math.round(
      Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${site.cluster.first.pid}/status`, 'utf8'))?.[1]) /
        1024,
    );
  const own = async (): Promise<number> => {
    const peaks = Array<number>(5).fill(0);
    const fields = { kafka: { brokers: [broker.broker], topic, group: `own-${Date.now()}` } };
    const rate = await sourceRate(site, RECORDS, fields, async () => {
      const count = await succeeded(site)();
      const fifth = Math.min(4, Math.floor((5 * count) / RECORDS));
      peaks[fifth] = Math.max(peaks[fifth] ?? 0, residentMiB());
      return count;
    });
    console.log(`  the daemon's peak MiB in each fifth of the backlog: ${peaks.join(' ')}`);
    return rate;
  };
  console.log(`  the idle daemon's MiB: ${residentMiB()}`);
  const options = { topic, batchSize: 100, total: RECORDS };
  await compare(
    'Kafka, batches of 100',
    () => plainRate(RECORDS, (progress) => consumeTopic(broker, options, progress)),
    own,
  );
}

/** The handler waits and does not compute, so that nodes that share a machine still add capacity. */
async function nodes(): Promise<void> {
  await using broker = await new ElasticMq().start({ isDurable: false });
  for (const count of [1, 3]) {
    await using site = await start(count, 'await new Promise((resolve) => setTimeout(resolve, 1000));');
    const rate = await queueRate(site, broker, 20_000 * count);
    console.log(`SQS, a handler that waits 1 s, ${count} nodes: ${Math.round(rate)}/s`);
  }
}

const PARTS: Readonly<Record<string, () => Promise<void>>> = { sqs, kafka, nodes };
for (const name of positionals)
  assert.ok(name in PARTS, `${name} is not one of ${Object.keys(PARTS).join(', ')}`);
for (const name of positionals.length > 0 ? positionals : Object.keys(PARTS)) await PARTS[name]?.();
