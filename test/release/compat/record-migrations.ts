/** Records the fixtures of stored-migrations.test.ts with real daemons of earlier releases. */
import assert from 'node:assert/strict';
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { DaemonProcess } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { KEYS, startQueue } from '../../support/fake-sqs.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { REVISION_CASES } from '../../support/revision-cases.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';
import { createTenant, deleteTenant, leaveTraces } from '../../support/tenant-traces.ts';
import { startAny } from './any-daemon.ts';
import { buildRelease } from './checkout.ts';
import { pack } from './fixture.ts';
import { restart, resultOf } from './releases.ts';

await using scratch = await mkdtempDisposable(join(tmpdir(), 'fsched-record-'));
const listenOf = (host: number): string => `/ip4/127.124.0.${host}/tcp/8399`;
const start = (program: string, host: number, ...flags: string[]) =>
  startAny(program, join(scratch.path, `data-${host}`), ['--listen', listenOf(host), ...flags]);

async function save(name: string, node: DaemonProcess, facts: object = {}): Promise<void> {
  await writeFile(join(node.dataDir, 'recorded.json'), JSON.stringify({ listen: node.mesh, ...facts }));
  pack(name, node.dataDir, ['blobs']);
}

const RECORDERS: Record<string, () => Promise<void>> = {
  async revisions() {
    await using node = await start(await buildRelease('b2ef38a6', scratch.path), 1);
    using user = new FunctionUser(node);
    const deploy = async (name: string, kind = name): Promise<void> => {
      const files = Object.entries(REVISION_CASES[kind]?.files ?? {});
      user.write(Object.fromEntries(files.map(([path, text]) => [`${name}/${path}`, text])));
      user.program = node.bundle;
      await user.ok('deploy', name);
    };
    for (const [name, { first }] of Object.entries(REVISION_CASES)) {
      await deploy(name);
      assert.equal(await resultOf(node, name), first);
    }
    await restart(node, await buildRelease('52570b05', scratch.path), 4);
    for (const [name, { second }] of Object.entries(REVISION_CASES))
      assert.equal(await resultOf(node, name), second);
    await deploy('later', 'sibling-of-root-module');
    await user.ok('update', 'sibling-of-root-module', '--env', 'A=1');
    await node.kill('SIGTERM');
    await save('52570b05-revisions', node);
  },

  async tenants() {
    await using node = await start(await buildRelease('617ceed5', scratch.path), 2, '--runs-in-memory', '1');
    for (const name of ['kept', 'gone', 'gone.sub', 'again']) await createTenant(node, name);
    const [traces] = await Promise.all(['gone.sub', 'again', 'kept'].map((name) => leaveTraces(node, name)));
    for (const name of ['gone.sub', 'gone', 'again']) await deleteTenant(node, name);
    const heir = await createTenant(node, 'again');
    await heir.upload('own', 'true');
    await heir.ok('POST', '/submit?wait=300', { function_name: 'own' });
    const responses = { '/runs': await new TenantCaller(node, { actsFor: 'kept' }).ok('GET', '/runs') };
    await node.kill('SIGTERM');
    await save('617ceed5-tenants', node, { traces, responses });
  },

  async destinations() {
    const program = await buildRelease('b9bed238', scratch.path);
    await using node = await start(program, 3, '--allow-dial', '127.124.0.0/24');
    using user = new FunctionUser(node);
    user.program = program;
    using letters = await startQueue('127.124.0.7', 8397);
    using jobs = await startQueue('127.124.0.7', 8398);
    const own = ['--tenant', 'acme'];
    const keys = Object.entries(KEYS).flatMap((pair) => ['--env', pair.join('=')]);
    user.write({ 'app.mjs': 'export const handler = async (event) => event.Records.length;' });
    await user.ok('tenants', 'set', 'acme', '--network', 'none');
    await user.ok('deploy', 'app.mjs', ...own, ...keys, '--dead-letter-queue', letters.sqs.queue_url);
    await user.ok(
      'trigger',
      'add',
      'jobs',
      'app',
      '--sqs',
      jobs.sqs.queue_url,
      '--function-credentials',
      ...own,
    );
    await node.kill('SIGTERM');
    await save('b9bed238-destinations', node);
  },

  async cluster() {
    const program = await buildRelease('83533c5', scratch.path);
    const slow = ['--election-timeout-ms', '3000'];
    await using a = await start(program, 4, '--name', 'a', ...slow);
    const joins = ['--join', a.meshTarget, '--token-file', a.tokenFile, ...slow];
    await using b = await start(program, 5, '--name', 'b', ...joins);
    await using c = await start(program, 6, '--name', 'c', ...joins);
    await eventually('three voters', async () => (await c.get('/cluster')).json.voters.length === 3);
    await a.upload('nap.sh', 'sleep "$1"; echo "slept $1"', { command: 'sh' });
    const nap = (seconds: number) => ({ function_name: 'nap', parameters: { input_size: seconds } });
    const finished = (await a.post('/submit?wait=120', nap(0))).json.run_id;
    const { cluster_id: clusterId } = (await a.get('/cluster')).json;
    await c.kill('SIGKILL');
    const unfinished = (await a.post('/submit', nap(3))).json.run_id;
    await Promise.all([a.kill('SIGKILL'), b.kill('SIGKILL')]);
    const outputs = { [finished]: 'slept 0\n', [unfinished]: 'slept 3\n' };
    for (const [name, node] of Object.entries({ a, b, c }))
      await save(`83533c5-${name}`, node, { clusterId, outputs });
  },
};

for (const name of process.argv.slice(2)) await RECORDERS[name]?.();
