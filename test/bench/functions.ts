/**
 * Measures the latency that fsched adds to the numpy example once its bundle is cached. Durable invocations over REST
 * alternate with executions of the same script in a local virtual environment. Also times a deployment, and a
 * redeployment with changed code.
 *
 *     npm run bench -- functions [--nodes 3] [--rounds 40]
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { appendFileSync, cpSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { median } from '../../protocols/schema/statistics.ts';
import { AS_SHIPPED, TestCluster } from '../support/daemon-process.ts';
import { EXAMPLES, FunctionUser } from '../support/function-user.ts';

const { values } = parseArgs({
  options: { nodes: { type: 'string', default: '3' }, rounds: { type: 'string', default: '40' } },
});
const SIZE = 200;
const EXPECTED = { size: SIZE, trace: (SIZE * (SIZE + 1)) / 2 };
const run = promisify(execFile);

async function timed<T>(work: () => Promise<T>) {
  const startMs = performance.now();
  const value = await work();
  return { value, ms: performance.now() - startMs };
}

await using cluster = await TestCluster.of(Number(values.nodes), AS_SHIPPED);
using user = new FunctionUser(await cluster.master());
const code = join(user.directory, 'matmul');
const venv = join(user.directory, 'venv');
cpSync(join(EXAMPLES, 'matmul'), code, { recursive: true });
await run('python3', ['-m', 'venv', venv]);
await run(join(venv, 'bin/pip'), ['install', '-r', join(code, 'requirements.txt')]);

const runIds: (string | null)[] = [];
const invoke = async () => {
  const { json, headers } = await user.node.post('/functions/matmul/invoke?durable=true', { size: SIZE });
  assert.deepEqual(json, EXPECTED);
  runIds.push(headers.get('fsched-run-id'));
};
const local = async () => {
  const env = { OPENBLAS_NUM_THREADS: '1', LANG: 'C.UTF-8' };
  const { stdout } = await run(join(venv, 'bin/python'), [join(code, 'app.py'), String(SIZE)], { env });
  assert.deepEqual(JSON.parse(stdout), EXPECTED);
};

const deployed = await timed(() => user.json('deploy', code));
const first = await timed(invoke);
await local();
const rounds: { fsched: number; venv: number }[] = [];
for (let round = 0; round < Number(values.rounds); round++)
  rounds.push({ fsched: (await timed(invoke)).ms, venv: (await timed(local)).ms });
const records = await Promise.all(
  runIds.slice(1).map(async (id) => {
    const { json } = await user.node.get(`/runs/${id}`);
    return { ...json, ...json.result };
  }),
);
const phase = (from: string, to: string) =>
  median(records.map((record) => Date.parse(record[to]) - Date.parse(record[from])));
appendFileSync(join(code, 'app.py'), '# changed\n');
const redeployed = await timed(() => user.json('deploy', code));

console.log(`${cpus().length} x ${cpus()[0]?.model}; ${values.nodes} nodes; ${rounds.length} rounds`);
for (const [label, ms] of Object.entries({
  [`deploy, dependencies ${deployed.value.build}`]: deployed.ms,
  [`redeploy, dependencies ${redeployed.value.build}`]: redeployed.ms,
  'first invocation': first.ms,
  'second invocation': rounds[0]?.fsched ?? Number.NaN,
  'invocation, median': median(rounds.map((each) => each.fsched)),
  '  commit, dispatch, workspace': phase('created_at', 'prepared_at'),
  '  sandbox': phase('prepared_at', 'started_at'),
  '  process': phase('started_at', 'ended_at'),
  '  collect, clean up, report': phase('ended_at', 'finished_at'),
  'invocation, slowest': Math.max(...rounds.map((each) => each.fsched)),
  'local venv, median': median(rounds.map((each) => each.venv)),
  'difference, median': median(rounds.map((each) => each.fsched - each.venv)),
}))
  console.log(`${label.padEnd(34)}${ms.toFixed(1).padStart(9)} ms`);
