/** Starts a build of fsched with both tenants' functions. It uses only flags and REST, so that any build works. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ApiClient } from '../../../../cli/api-client.ts';
import { TARGET } from '../../../../cli/demo/neighbours/experiment.ts';
import { deploy } from '../../../../cli/demo/neighbours/tenants.ts';
import type { DeployFields } from '../../../../cli/deploy/deploy-code.ts';
import { AS_SHIPPED, type DaemonProcess, TestCluster } from '../../../support/daemon-process.ts';
import { eventually } from '../../../support/eventually.ts';
import { AS_SERVICE } from '../node.ts';
import type { Path } from './plan.ts';
import { type Front, NEIGHBOUR, PROTECTED } from './requests.ts';

export interface Certificate {
  readonly ca: string;
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

/** What `stats` has counted for the protected server. `judged` and `kept` are estimated from samples. */
export interface Verdicts {
  readonly calls: number;
  readonly judged: number;
  readonly kept: number;
}

export interface System {
  readonly front: Front;
  /** The REST origins of the nodes that the calls pass. */
  readonly nodes: readonly string[];
  /** Returns the highest Raft term of any node. */
  readTerm(): Promise<number>;
  readVerdicts(): Promise<Verdicts>;
  /** Returns once the neighbour has no queued runs. */
  cancelRuns(): Promise<void>;
}

type Connect = (node: DaemonProcess, tenant?: string) => ApiClient;

/** Instances are limited, so that no phase measures their start, and resident, so that no long run stops them. */
async function deployFunctions(protectedTenant: ApiClient, neighbour: ApiClient): Promise<void> {
  const add = (client: ApiClient, fileName: string, instances: number, fields: DeployFields) => {
    const source = readFileSync(join(import.meta.dirname, 'programs', fileName), 'utf8');
    const name = fileName.replace(/\..*/, '');
    const scaling = { min_instances: instances, max_instances: instances };
    return deploy(client, { fileName, source }, { name, url: 'public', ...scaling, ...fields });
  };
  await add(protectedTenant, 'shop.mjs', 1, { serve: 'node shop.mjs', max_slowdown: TARGET });
  await add(neighbour, 'site.mjs', 1, { serve: 'node site.mjs' });
  await add(neighbour, 'streamer.mjs', 1, { handler: 'streamer.mjs:handler', concurrency: 128 });
  await add(neighbour, 'api.py', 2, {});
  await neighbour.put('/routes/{name}', {
    path: { name: 'routes' },
    body: { routes: [{ method: 'ANY', path: '/items/{id}', function_name: 'api', access: 'public' }] },
  });
}

/**
 * Adds two voters, and returns the node that hosts all instances. The others are drained, so it also becomes the
 * master, whose stalls cause elections. Calls enter at the first node.
 */
async function addRemoteHost(cluster: TestCluster, connect: Connect): Promise<DaemonProcess> {
  const host = await cluster.join([], undefined, AS_SERVICE);
  const third = await cluster.join([], undefined, AS_SERVICE);
  await cluster.untilVoters(3);
  for (const { peer } of [cluster.first, third])
    await connect(host).post('/cluster/workers/{id}/drain', { path: { id: peer }, body: { drained: true } });
  await eventually('the transfer of leadership', async () => {
    const health = await connect(host).get('/healthz');
    return 'role' in health && health.role === 'master';
  });
  return host;
}

async function readVerdicts(client: ApiClient): Promise<Verdicts> {
  const stats = await client.get('/functions/{name}/stats', { path: { name: 'shop' } });
  const judged = stats.target ? (stats.latency_split?.calls ?? 0) : 0;
  return { calls: stats.total.calls, judged, kept: judged * (stats.target?.kept ?? 0) };
}

async function cancelRuns(client: ApiClient): Promise<void> {
  for (;;) {
    const { runs } = await client.get('/runs', { query: { state: 'queued', limit: 500 } });
    if (runs.length === 0) return;
    await client.post('/runs/cancel', { body: { run_ids: runs.map(({ run_id }) => run_id) } });
  }
}

export async function startFsched(
  stack: AsyncDisposableStack,
  bundle: string,
  { isRemote }: Path,
  certificate?: Certificate,
): Promise<System> {
  const flags = [
    ...[...AS_SHIPPED, '--drain-timeout', '0ms', '--rate-limit', 'none', '--function-urls', '127.0.0.1:0'],
    ...(certificate ? ['--tls-cert', certificate.certFile, '--tls-key', certificate.keyFile] : []),
  ];
  const cluster = stack.use(await TestCluster.create(flags, bundle));
  stack.defer(async () => void (await Promise.all(cluster.nodes.map((node) => node.kill('SIGTERM')))));
  const entry = await cluster.add([], undefined, AS_SERVICE);
  const connect: Connect = (node, tenant) =>
    new ApiClient({
      api: node.rest,
      token: async () => node.apiToken,
      caFile: certificate?.caFile ?? null,
      tenant: tenant ?? null,
      traceparent: null,
      timeoutMs: null,
    });
  const admin = connect(entry);
  await eventually('a master', async () => (await admin.get('/healthz')).status === 'ok');
  const host = isRemote ? await addRemoteHost(cluster, connect) : entry;
  for (const name of [PROTECTED, NEIGHBOUR]) await admin.put('/tenants/{name}', { path: { name }, body: {} });
  await deployFunctions(connect(entry, PROTECTED), connect(entry, NEIGHBOUR));
  const key = await admin.post('/tokens', { body: { kind: 'api', tenant: NEIGHBOUR, aws: true } });
  const { protocol, port } = new URL(entry.functionUrls?.replace('*', 'any') ?? assert.fail());
  const termOf = (node: DaemonProcess): Promise<number> =>
    eventually(`the term of ${node.name}`, async () => {
      const health = await connect(node).get('/healthz');
      return 'term' in health && health.term;
    });
  return {
    front: {
      rest: entry.rest,
      urls: `${protocol}//127.0.0.1:${port}`,
      ca: certificate?.ca,
      token: key.token,
      signer: { id: key.aws_access_key_id ?? '', secret: key.aws_secret_access_key ?? '' },
    },
    nodes: [...new Set([entry.rest, host.rest])],
    readTerm: async () => Math.max(...(await Promise.all(cluster.nodes.map(termOf)))),
    readVerdicts: () => eventually('statistics', () => readVerdicts(connect(entry, PROTECTED))),
    cancelRuns: () => cancelRuns(connect(entry, NEIGHBOUR)),
  };
}
