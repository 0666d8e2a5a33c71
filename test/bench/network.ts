/**
 * Measures what network rules and calls between functions cost. Each figure alternates with its baseline, in a network
 * namespace of its own. Run `npm run bench -- network` as root.
 */
import assert from 'node:assert/strict';
import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { promisify } from 'node:util';
import { median } from '../../protocols/schema/statistics.ts';
import { AS_SHIPPED, TestCluster } from '../support/daemon-process.ts';
import { FunctionUser } from '../support/function-user.ts';
import { UNSHARE } from '../support/loopback-only.ts';
import { NetworkLab } from '../support/network-lab.ts';
import { startRedis } from '../support/redis.ts';
import { TenantCaller } from '../support/tenant-caller.ts';

const ROUNDS = Number(process.argv[2] ?? 31);
/** Cold starts vary by far more than the few milliseconds in question. */
const COLD_ROUNDS = 5 * ROUNDS;
const EMPTY_HANDLER = 'def handler(event, context): return 0\n';
/** Each measurement returns its median in milliseconds. A local client runs this same file. */
const PROGRAM = String.raw`import http.client, os, socket, statistics, sys, time
def timed(step, count):
    times = []
    for _ in range(count):
        start = time.perf_counter()
        step()
        times.append(time.perf_counter() - start)
    return 1000 * statistics.median(times)
def connect(): return socket.create_connection(("127.0.0.1", int(os.environ["REDIS_PORT"])))
def ping(link):
    link.sendall(b"PING\r\n")
    assert link.recv(16) == b"+PONG\r\n"
    return link
def round_trip():
    with connect() as link: return timed(lambda: ping(link), 3000)
def connection(): return timed(lambda: ping(connect()).close(), 200)
def lookup(name="same.test"): return timed(lambda: socket.getaddrinfo(name, 80, type=socket.SOCK_STREAM), 100)
def new_lookup(): return lookup("new.test")
def call():
    api = http.client.HTTPConnection(os.environ["FSCHED_API"].removeprefix("http://"))
    headers = {"Authorization": "Bearer " + os.environ["FSCHED_API_TOKEN"]}
    def step():
        api.request("POST", "/functions/callee/invoke", b'"int"', headers)
        assert api.getresponse().read() == b"0"
    return timed(step, 1000)
def handler(event, context): return eval(event)()
if __name__ == "__main__": print(call())
`;

if (process.argv[3] !== 'inside') {
  const command = [process.execPath, import.meta.filename, String(ROUNDS), 'inside'];
  process.exit(spawnSync('unshare', [...UNSHARE, ...command], { stdio: 'inherit' }).status ?? 1);
}

await using redis = await startRedis();
using lab = await NetworkLab.open();
let answers = 0;
lab.names
  .set('same.test', '10.0.3.5')
  .set('new.test', () => `10.8.${(++answers >> 8) & 255}.${answers & 255}`);
await using cluster = await TestCluster.create([...AS_SHIPPED, '--allow-network', '--share-with', 'open']);
const node = await cluster.add([], undefined, lab.command);
await cluster.master();
using user = new FunctionUser(node);
user.write({ 'app.py': PROGRAM });
const { host, port } = new URL(redis.url);
await user.ok('tenants', 'set', 'open');
await user.ok('tenants', 'set', 'ruled', '--network', `public,10.0.3.0/24,${host},*.test:80`);
const { token } = await user.json('token', 'create', '--of', 'open', '--scope', 'submit');

const deploy = (tenant: string, name: string, ...flags: string[]) =>
  user.ok('deploy', 'app.py', '--name', name, '--tenant', tenant, '--env', `REDIS_PORT=${port}`, ...flags);

async function invoke(tenant: string, name: string, what: string): Promise<number> {
  const { status, json } = await node.post(`/functions/${name}/invoke`, `"${what}"`, {
    'fsched-tenant': tenant,
  });
  assert.equal(status, 200, JSON.stringify(json));
  return json;
}

let deployed = 0;
async function coldMs(tenant: string, settings: object = {}): Promise<number> {
  const name = `cold-${deployed++}`;
  const api = new TenantCaller(node, { actsFor: tenant });
  const headers = { 'fsched-tenant': tenant, 'content-type': 'application/octet-stream' };
  const { sha256 } = (await node.post('/files', EMPTY_HANDLER, headers)).json;
  await api.ok('POST', '/functions', { name, sha256, file_name: 'app.py', verify: false, ...settings });
  await setTimeout(100);
  const startedAt = performance.now();
  await invoke(tenant, name, 'int');
  const elapsedMs = performance.now() - startedAt;
  await api.ok('DELETE', `/functions/${name}`);
  return elapsedMs;
}

async function localCallMs(): Promise<number> {
  const env = { ...process.env, FSCHED_API: node.rest, FSCHED_API_TOKEN: token };
  return Number((await promisify(execFile)('python3', [join(user.directory, 'app.py')], { env })).stdout);
}

async function compare(
  figure: string,
  baseline: () => Promise<number>,
  ours: () => Promise<number>,
  rounds = ROUNDS,
) {
  const sides = [baseline, ours].map((measure) => ({ measure, samples: [] as number[] }));
  for (let round = 0; round < rounds; round++)
    for (const { measure, samples } of round % 2 ? sides : sides.toReversed()) samples.push(await measure());
  const [baseMs = 0, ms = 0] = sides.map(({ samples }) => median(samples));
  const rounded = (value: number): number => Number(value.toPrecision(3));
  return { figure, 'baseline, ms': rounded(baseMs), ms: rounded(ms), ratio: rounded(ms / baseMs) };
}

for (const tenant of ['open', 'ruled']) await deploy(tenant, 'client', '--network');
await deploy('open', 'callee');
await deploy('open', 'caller', '--calls', 'callee');
const underRules = (figure: string, measure: (tenant: string) => Promise<number>, rounds?: number) =>
  compare(
    `${figure}: rules against the host's network`,
    () => measure('open'),
    () => measure('ruled'),
    rounds,
  );
function addBlockList(): void {
  const ranges = Array.from({ length: 50_000 }, (_, at) => `11.${at >> 8}.${at & 255}.0/25`);
  const input = `table inet other {\nset blocked { type ipv4_addr; flags interval; elements = { ${ranges} }; }\n}\n`;
  execFileSync('nft', ['-f', '-'], { input });
}

addBlockList();
console.table([
  await underRules('Redis round trip', (tenant) => invoke(tenant, 'client', 'round_trip')),
  await underRules('connection and round trip', (tenant) => invoke(tenant, 'client', 'connection')),
  await underRules('lookup of a known address', (tenant) => invoke(tenant, 'client', 'lookup')),
  await underRules('lookup of a new address', (tenant) => invoke(tenant, 'client', 'new_lookup')),
  await compare('call: from a function against a local client', localCallMs, () =>
    invoke('open', 'caller', 'call'),
  ),
  await underRules('cold start', (tenant) => coldMs(tenant, { network: true }), COLD_ROUNDS),
  await compare(
    'cold start: with --calls against without',
    () => coldMs('open'),
    () => coldMs('open', { calls: ['callee'] }),
    COLD_ROUNDS,
  ),
]);
