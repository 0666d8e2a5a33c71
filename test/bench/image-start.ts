/**
 * Measures the latency that fsched adds to a cold start from a cached image. The time from a call to its response is
 * compared with starting the same server directly. Run `npm run bench -- image-start`.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { request } from 'node:http';
import { join } from 'node:path';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { median } from '../../protocols/schema/statistics.ts';
import { AS_SHIPPED, TestCluster } from '../support/daemon-process.ts';
import { FunctionUser } from '../support/function-user.ts';
import { compileImageProgram } from '../support/image-program.ts';
import { executable, MockRegistry } from '../support/oci-images.ts';
import { ownPort } from '../support/own-port.ts';
import { TenantCaller } from '../support/tenant-caller.ts';

const GOAL_MS = 40;
const ROUNDS = Number(process.argv[2] ?? 21);
/** The number of files in a slim Python image. */
const FILES = 6000;

using registry = await MockRegistry.start();
await using cluster = await TestCluster.of(1, [...AS_SHIPPED, '--allow-registry', registry.host]);
using user = new FunctionUser(cluster.first);
const api = new TenantCaller(cluster.first);
const base = Object.fromEntries(
  Array.from({ length: FILES }, (_, n) => [`usr/share/${n % 300}/${n}`, `${n}`]),
);
const config = { Entrypoint: ['/probe', 'serve'], ExposedPorts: { '8080/tcp': {} } };
const layers = [base, { probe: executable(compileImageProgram(user.directory)) }];
const image = registry.tag('v1', await registry.image(layers, { config }));

const answers = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    request({ host: '127.0.0.1', port, method: 'POST', agent: false }, (response) =>
      response.resume().on('end', () => resolve(true)),
    )
      .on('error', () => resolve(false))
      .end('{}');
  });

async function directMs(): Promise<number> {
  const port = await ownPort();
  const startedAt = performance.now();
  const server = spawn(join(user.directory, 'probe'), ['serve'], {
    env: { PORT: `${port}` },
    stdio: 'ignore',
  });
  while (!(await answers(port))) await setImmediate();
  const elapsedMs = performance.now() - startedAt;
  server.kill();
  await once(server, 'exit');
  return elapsedMs;
}

/** Deploys a new function, which has no instance on any node yet, and returns the latency of its first call. */
async function coldMs(name: string): Promise<number> {
  await api.ok('POST', '/functions', { image, name, verify: false });
  await setTimeout(200);
  const startedAt = performance.now();
  const { status } = await cluster.first.post(`/functions/${name}/invoke`, {});
  assert.equal(status, 200);
  return performance.now() - startedAt;
}

const pullMs = await coldMs('first');
const samples = { direct: [] as number[], image: [] as number[] };
for (let round = 0; round < ROUNDS; round++) {
  samples.direct.push(await directMs());
  samples.image.push(await coldMs(`round-${round}`));
}
const direct = median(samples.direct);
const cold = median(samples.image);
const figures = {
  'the program itself, median': direct,
  'cold start from the cached image, median': cold,
  'cold start from the cached image, slowest': Math.max(...samples.image),
  [`added (goal: ${GOAL_MS})`]: cold - direct,
  [`first start, with the pull of ${FILES} files`]: pullMs,
};
console.table(Object.entries(figures).map(([figure, ms]) => ({ figure, ms: Number(ms.toFixed(1)) })));
