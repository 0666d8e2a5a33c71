/** Tests REST clients other than the CLI: the documented example, the typed client and clients of the original API. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, readdir, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import type { DaemonProcess } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { sharedCluster } from '../../support/shared-cluster.ts';

const root = join(import.meta.dirname, '../../..');
/** Another `python3` on PATH may be a shim that starts hundreds of processes, each of which valgrind would follow. */
process.env.PATH = `/usr/bin:${process.env.PATH}`;
const EXAMPLE = join(root, 'docs/examples/client.py');
const FUNCTION = 'import sys\nprint(sum(range(int(sys.argv[1]))))\n';

const oneNode = sharedCluster(1);

test('the documented Python example works', async () => {
  const cluster = await oneNode();
  const { rest, apiToken } = cluster.first;
  const env = { ...process.env, FSCHED_API_TOKEN: apiToken };
  const { stdout } = await promisify(execFile)('python3', [EXAMPLE, rest], { env });
  const expected = [
    /^benchmark: [\d.]+(us|ms|s)$/,
    /^run: \['0', '7', '14'\] in \d+ ways$/,
    ...['0', '5', '10'].map((line) => new RegExp(`^follow: ${line}$`)),
    /^state: succeeded$/,
    /^refused: 404 NOT_FOUND - there is no function/,
  ];
  const lines = stdout.trim().split('\n');
  assert.equal(lines.length, expected.length, stdout);
  for (const [at, pattern] of expected.entries()) assert.match(lines[at] ?? '', pattern);
});

const PROGRAM = `
import { createFschedClient, type Refusal, type RunDetail } from 'fsched/client';

const [url = '', token] = process.argv.slice(2);
const fsched = createFschedClient({ url, token });
const file = new File(['print(42)'], 'answer.py');
const made = await fsched.POST('/controller/task/new', { body: { file, environment: { TZ: 'UTC' } } });
const id: string | undefined = made.data?.task_id;
const task = await fsched.GET('/tasks/{task_id}', { params: { path: { task_id: id ?? '' } } });
const { data } = await fsched.POST('/submit', {
  params: { query: { wait: 60 } },
  body: { function_name: 'answer' },
});
const run: RunDetail | null = data !== undefined && 'result' in data ? data : null;
const { error } = await fsched.GET('/runs/{run_id}', { params: { path: { run_id: 'none' } } });
const refusal: Refusal | undefined = error;
// @ts-expect-error: no run has such a state
await fsched.GET('/runs', { params: { query: { state: 'asleep' } } });
console.log(JSON.stringify([task.data?.environment, run?.result?.stdout, refusal?.code]));
`;

test("the package's client compiles and works in an external project", async () => {
  const cluster = await oneNode();
  const folder = await mkdtemp(join(tmpdir(), 'fsched-client-'));
  try {
    const run = promisify(execFile);
    const packages = join(folder, 'node_modules');
    await mkdir(join(packages, 'fsched'), { recursive: true });
    await run('npm', ['pack', '--ignore-scripts', '--pack-destination', folder], { cwd: root });
    const [tarball = ''] = (await readdir(folder)).filter((name) => name.endsWith('.tgz'));
    await run('tar', ['-xzf', join(folder, tarball), '-C', join(packages, 'fsched'), '--strip', '1']);
    for (const name of ['openapi-fetch', 'openapi-typescript-helpers', '@types', 'undici-types'])
      await symlink(join(root, 'node_modules', name), join(packages, name));
    await writeFile(join(folder, 'package.json'), '{ "type": "module" }');
    await writeFile(join(folder, 'main.ts'), PROGRAM);
    const compiler = join(root, 'node_modules/typescript/bin/tsc');
    const settings = ['--strict', '--module', 'nodenext', '--target', 'es2022', '--types', 'node'];
    await run(process.execPath, [compiler, 'main.ts', ...settings], { cwd: folder }).catch(
      ({ stdout }: { readonly stdout: string }) => assert.fail(stdout),
    );
    const { rest, apiToken } = cluster.first;
    const { stdout } = await run(process.execPath, ['main.js', rest, apiToken], { cwd: folder });
    assert.deepEqual(JSON.parse(stdout), [{ TZ: 'UTC' }, '42\n', 'NOT_FOUND']);
  } finally {
    await rm(folder, { recursive: true });
  }
});

/** Sends requests as Python's `requests` does, with the fields and order of the original project's test client. */
class OriginalClient {
  readonly #node: DaemonProcess;
  constructor(node: DaemonProcess) {
    this.#node = node;
  }

  async #ask(path: string, init: RequestInit = {}) {
    const headers = new Headers(init.headers);
    headers.set('accept-encoding', 'gzip, deflate');
    headers.set('user-agent', 'python-requests/2.32.3');
    const { status, json } = await this.#node.request(path, { ...init, headers });
    assert.equal(status, 200, `${path}: ${JSON.stringify(json)}`);
    return json;
  }
  #post(path: string, body: object) {
    const headers = { 'content-type': 'application/json' };
    return this.#ask(path, { method: 'POST', body: JSON.stringify(body), headers });
  }

  registerWorker = async (host: string) => (await this.#post('/cluster/worker/add', { host })).message;
  generosity = async () => (await this.#ask('/scheduler/generosity')).generosity;
  async caches() {
    const workers: Record<string, { free_cache: number; total_cache: number }> =
      await this.#ask('/cluster/worker/list');
    return Object.values(workers).map(({ free_cache: free, total_cache: total }) => [free, total]);
  }
  /** Uploads a task. As in the original client, the file part has no content type. */
  async newTask(fileName: string, content: string): Promise<string> {
    const line = 'd2d5a0b2c8f14c6d';
    const head = `Content-Disposition: form-data; name="file"; filename="${fileName}"`;
    const body = `--${line}\r\n${head}\r\n\r\n${content}\r\n--${line}--\r\n`;
    const headers = { 'content-type': `multipart/form-data; boundary=${line}` };
    return (await this.#ask('/controller/task/new', { method: 'POST', body, headers })).task_id;
  }
  /** The original client sends sizes as strings. */
  benchmark = (command: string, task_id: string, input_size: string) =>
    this.#post('/controller/task/benchmark', { task_id, command, input_size });
  run = (command: string, task_id: string, input_size: string) =>
    this.#post('/controller/task/run', { task_id, command, input_size });
}

test('a client of the original API gets the original responses', async () => {
  const cluster = await oneNode();
  const worker = await cluster.add(['--token-file', cluster.tokenFile]);
  const client = new OriginalClient(cluster.first);
  assert.equal(await client.registerWorker(worker.meshTarget), 'worker node successfully added');
  await eventually('the caches of both nodes', async () =>
    (await client.caches()).every(([free, total]) => free === 16 && total === 16),
  );
  assert.equal(typeof (await client.generosity()), 'number');

  const task = await client.newTask('sums.py', FUNCTION);
  const early = await client.run('python3', task, '2000');
  assert.deepEqual(early, {
    message: 'Task is not yet ready for execution. Try benchmarking it with a specific input size',
  });
  const { message, exec_time } = await client.benchmark('python3', task, '2000');
  assert.equal(message, 'Benchmarking was successful and task is ready for execution');
  assert.equal(exec_time.input_size, 2000);
  for (const [size, expected] of [
    ['2000', 'BENCHMARKED'],
    ['1500', 'ASSISTED'],
  ] as const) {
    const { mode, result } = await client.run('python3', task, size);
    assert.equal(mode, expected);
    assert.ok(result.cos >= 1 && result.cos <= 16);
    assert.ok(result.execution_time.secs + 1e-9 * result.execution_time.nanos > 0);
    assert.equal(result.stdout, `${(Number(size) * (Number(size) - 1)) / 2}\n`);
  }
});
