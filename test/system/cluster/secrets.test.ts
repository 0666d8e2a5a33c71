/**
 * Passes secrets through uploads, runs and a key rotation at debug log level. Then searches all files, logs and responses for
 * the secrets.
 */
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { readEnvironment } from '../../../node/base/os/procfs.ts';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { NODE, processesOf, UNTIL_WOKEN } from './programs.ts';

const hash = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

/** Prints the hashes of its secrets, and sleeps for INPUT_SIZE milliseconds. */
const PROGRAM = `
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
const folder = process.env.FSCHED_SECRETS_DIR;
for (const name of readdirSync(folder).sort())
  console.log(name, createHash('sha256').update(readFileSync(folder + '/' + name)).digest('hex'));
setTimeout(() => {}, Number(process.argv[2]));
`;

/** The values are random, so that compression on disk cannot hide them from the search. */
const [SHARED, OWN, TOKEN] = [48, 48, 48].map((size) => randomBytes(size)) as [Buffer, Buffer, Buffer];
const encoded = (secrets: Record<string, Buffer>): Record<string, string> =>
  Object.fromEntries(Object.entries(secrets).map(([name, value]) => [name, value.toString('base64')]));
const expectedOutput = (secrets: Record<string, Buffer>): string =>
  Object.entries(secrets)
    .map(([name, value]) => `${name} ${hash(value)}\n`)
    .join('');
const OF_TASK = { DB_PASSWORD: SHARED, TOKEN };
const OF_RUN = { DB_PASSWORD: OWN };

describe('secrets in a cluster', () => {
  let cluster: TestCluster;
  let task = '';
  const answers: string[] = [];
  const ask = (node: DaemonProcess) => async (path: string) => {
    const text = await (await node.fetch(path)).text();
    answers.push(text);
    return text;
  };
  const keyOf = async ({ dataDir }: DaemonProcess): Promise<string> =>
    JSON.parse(await readFile(join(dataDir, 'cluster-key'), 'utf8')).keys.join();
  const submit = async (node: DaemonProcess, body: object = {}, query = '?wait=300') => {
    const reply = await node.post(`/submit${query}`, { function_name: 'job', ...body });
    answers.push(JSON.stringify(reply.json));
    assert.ok(reply.status < 300, JSON.stringify(reply.json));
    return reply.json;
  };

  before(async () => {
    cluster = await TestCluster.of(2, ['--log-level', 'debug']);
    const follower = await cluster.follower();
    task = await follower.upload('job.mjs', PROGRAM, {
      command: NODE,
      secrets: JSON.stringify(encoded(OF_TASK)),
    });
  });
  after(() => cluster[Symbol.asyncDispose]());

  test('an upload creates the cluster key, which both nodes store in an owner-only file', async () => {
    await eventually('the key on both', async () => {
      const keys = await Promise.all(cluster.nodes.map(keyOf));
      return keys[0]?.length === 64 && new Set(keys).size === 1;
    });
    for (const { dataDir } of cluster.nodes)
      assert.equal((await stat(join(dataDir, 'cluster-key'))).mode & 0o777, 0o600);
  });

  test("benchmarks and runs pass secrets to the program, and a run's secrets override the task's", async () => {
    const follower = await cluster.follower();
    const request = { command: NODE, task_id: task, input_size: 1 };
    const benchmark = await follower.post('/controller/task/benchmark', {
      ...request,
      profiler: 'wallclock',
    });
    assert.equal(benchmark.status, 200, JSON.stringify(benchmark.json));
    const run = await follower.post('/controller/task/run', { ...request, secrets: encoded(OF_RUN) });
    answers.push(JSON.stringify([benchmark.json, run.json]));
    assert.equal(
      run.json.result?.stdout,
      expectedOutput({ ...OF_TASK, ...OF_RUN }),
      JSON.stringify(run.json),
    );
    assert.equal((await submit(follower)).result.stdout, expectedOutput(OF_TASK));
  });

  test('secrets reach programs on other nodes, and appear in no environment or command line', async () => {
    const master = await cluster.master();
    const parameters = { input_size: UNTIL_WOKEN };
    await master.post(`/cluster/workers/${master.peer}/drain`, { drained: true });
    const { run_id: id } = await submit(master, { parameters, secrets: encoded(OF_RUN) }, '');
    await eventually(
      'its output',
      async () => (await ask(master)(`/runs/${id}/output`)) === expectedOutput({ ...OF_TASK, ...OF_RUN }),
    );
    const pids = processesOf(id);
    assert.ok(pids.length > 0);
    for (const pid of [...pids, ...cluster.nodes.map((node) => node.pid)]) {
      const environment = readEnvironment(pid) ?? '';
      const line = await readFile(`/proc/${pid}/cmdline`, 'latin1').catch(() => '');
      for (const value of [SHARED, OWN, TOKEN])
        for (const form of formsOf(value)) assert.ok(!(environment + line).includes(form), String(pid));
    }
    assert.equal((await master.request(`/runs/${id}`, { method: 'DELETE' })).status, 200);
    await master.post(`/cluster/workers/${master.peer}/drain`, { drained: false });
  });

  test('no secret appears in any log, response, listing or file', async () => {
    const master = await cluster.master();
    for (const node of cluster.up) {
      for (const path of [
        '/tasks',
        `/tasks/${task}`,
        '/runs',
        '/cluster',
        '/metrics',
        '/openapi.json',
        '/healthz',
      ])
        await ask(node)(path);
      await ask(node)('/predictor/explain?function_name=job&input_size=1');
      answers.push(JSON.stringify(await node.inspect()));
    }
    const { runs } = (await master.get('/runs')).json;
    assert.deepEqual((await master.get(`/tasks/${task}`)).json.secrets, ['DB_PASSWORD', 'TOKEN']);
    assert.ok(runs.some(({ secrets }: { secrets: string[] }) => secrets.join() === 'DB_PASSWORD'));
    for (const { run_id: id } of runs) await ask(master)(`/runs/${id}`);

    const old = await keyOf(master);
    await master.request(`/cluster/workers/${(await cluster.follower()).peer}`, { method: 'DELETE' });
    await eventually('a rotation', async () => !(await keyOf(master)).includes(old));

    const files = (await Promise.all(cluster.nodes.map(({ dataDir }) => listFiles(dataDir)))).flat();
    const kept = await Promise.all(
      files.map(async (path) => [path, await readFile(path, 'latin1').catch(() => '')] as const),
    );
    const places = [
      ...kept,
      ...cluster.nodes.map(({ name, logs }) => [`log of ${name}`, logs] as const),
      ...answers.map((text) => ['answer', text] as const),
    ];
    // Check that the search covers places that do contain the task's data.
    for (const name of ['/log/', 'log of', 'answer'])
      assert.ok(
        places.some(([where, text]) => where.includes(name) && text.includes(task)),
        name,
      );
    for (const [where, text] of places)
      for (const value of [SHARED, OWN, TOKEN])
        for (const form of formsOf(value)) assert.ok(!text.includes(form), `a secret is in ${where}`);
    // The cluster key must appear only in its own file.
    const key = await keyOf(master);
    for (const [where, text] of places.filter(([path]) => !path.endsWith('/cluster-key')))
      for (const form of [old, key].flatMap((each) => formsOf(Buffer.from(each, 'hex'))))
        assert.ok(!text.includes(form), `the key is in ${where}`);
  });
});

/** The encodings in which a secret might leak. */
const formsOf = (value: Buffer): string[] => [
  value.toString('latin1'),
  value.toString('hex'),
  value.toString('base64'),
  value.toString('base64url'),
  [...value].join(','),
  [...value].map((byte, at) => `"${at}":${byte}`).join(','),
];

async function listFiles(directory: string): Promise<string[]> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  return entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name));
}
