/**
 * Measures the latency that fsched adds to a web server. The same server is called directly, at its function URL and
 * through `invoke`.
 */
import { median } from '../../../protocols/schema/statistics.ts';
import { AS_SHIPPED, TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { endpointOf, SERVER, startServer } from './systems.ts';
import { type Endpoint, wrk } from './wrk.ts';

const GOAL_MS = 0.4;
const ROUNDS = 5;
const SECONDS = 2;
const WARM_UP_SECONDS = 5;

export async function server(): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const { first } = stack.use(await TestCluster.of(1, [...AS_SHIPPED, '--function-urls', '127.0.0.1:0']));
  const user = stack.use(new FunctionUser(first));
  user.write({ 'double.mjs': SERVER });
  const flags = ['--serve', 'node double.mjs', '--url', 'token', '--max-instances', '1'];
  const { host, port } = new URL((await user.json('deploy', 'double.mjs', ...flags)).function_url);
  const endpoints: Record<string, Endpoint> = {
    direct: await startServer(stack),
    'function URL': { url: `http://127.0.0.1:${port}/`, host, token: first.apiToken },
    invoke: endpointOf(first),
  };
  const samples = [];
  for (const endpoint of Object.values(endpoints)) await wrk(endpoint, 16, WARM_UP_SECONDS);
  for (let round = 0; round < ROUNDS; round++)
    for (const [path, endpoint] of Object.entries(endpoints))
      samples.push({ path, one: await wrk(endpoint, 1, SECONDS), many: await wrk(endpoint, 16, SECONDS) });
  const byPath = Map.groupBy(samples, ({ path }) => path);
  const latencyOf = (path: string): number => median((byPath.get(path) ?? []).map(({ one }) => one.p50Ms));
  console.table(
    [...byPath].map(([path, rounds]) => ({
      path,
      'median ms, 1 connection': latencyOf(path),
      [`added ms (goal: ${GOAL_MS})`]: Number((latencyOf(path) - latencyOf('direct')).toFixed(3)),
      'calls/s, 16 connections': median(rounds.map(({ many }) => many.perSecond)),
      failed: rounds.reduce((sum, { one, many }) => sum + one.failed + many.failed, 0),
    })),
  );
}
