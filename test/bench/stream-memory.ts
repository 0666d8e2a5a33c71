/**
 * Measures the resident memory of two daemons while large bodies stream through them. Run:
 * `npm run bench -- stream-memory [MIB]`.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { json } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { TestCluster } from '../support/daemon-process.ts';
import { FunctionUser } from '../support/function-user.ts';
import { countBytes, getUrl, openUrl, responseOf, urlAt } from '../support/streaming/client.ts';
import { STREAMING_HANDLER, STREAMING_SERVER } from '../support/streaming/programs.ts';

const MIB = 1024 ** 2;
const size = Number(process.argv[2] ?? 1024);
const rssOf = (pid: number): number =>
  Math.round(Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024);

await using cluster = await TestCluster.of(2, ['--function-urls', '127.0.0.1:0']);
using user = new FunctionUser(cluster.first);
user.write({ 'feed/index.js': STREAMING_HANDLER, 'site/server.js': STREAMING_SERVER });
const flags = ['--url', 'public', '--max-instances', '1', '--time-limit', '15m'];
await user.ok('deploy', 'feed', '--handler', 'index.js:handler', ...flags);
await user.ok('deploy', 'site', '--serve', 'node server.js', ...flags);

async function download(url: string): Promise<number> {
  const response = await getUrl(`${url}/bytes/${size}`);
  // Without backpressure, the body would pile up in the daemons during this pause.
  await sleep(3000);
  return countBytes(response);
}

async function upload(url: string): Promise<number> {
  const request = openUrl(url, { method: 'POST' });
  const blocks = Array<Buffer>(size).fill(Buffer.alloc(MIB));
  const [response] = await Promise.all([responseOf(request), pipeline(blocks, request)]);
  return ((await json(response)) as { size: number }).size;
}

for (const [title, name, transfer] of [
  ['download from a handler', 'feed', download],
  ['download from a server', 'site', download],
  ['upload to a server', 'site', upload],
] as const) {
  const { instances } = (await cluster.first.get('/instances')).json;
  const hosted = JSON.stringify(
    instances.filter((each: object) => JSON.stringify(each).includes(`"${name}"`)),
  );
  const [host, entry] = cluster.nodes.toSorted((a, b) => +hosted.includes(b.name) - +hosted.includes(a.name));
  assert.ok(host && entry && hosted.includes(host.name) && !hosted.includes(entry.name));
  const samples: [number, number][] = [];
  const sample = (): void => void samples.push([rssOf(entry.pid), rssOf(host.pid)]);
  sample();
  const timer = setInterval(sample, 100);
  assert.equal(await transfer(urlAt(entry, name)), size * MIB);
  clearInterval(timer);
  const summary = (at: 0 | 1): string => {
    const peakOf = (some: typeof samples): number => Math.max(...some.map((each) => each[at]));
    return `${samples[0]?.[at]} MiB before, peak ${peakOf(samples.slice(0, samples.length / 2))} by half time and ${peakOf(samples)} in all`;
  };
  console.log(`${size} MiB ${title}: entry node ${summary(0)}; hosting node ${summary(1)}`);
}
