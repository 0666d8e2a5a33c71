/** Exercises the basic workflow that every installation of fsched must support. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { VERSION } from '../../../node/base/lib/version.ts';
import { RUN_AS } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';

/** The environment of a user's shell. It has the machine's own Node, and nothing from this working tree. */
const USER_ENVIRONMENT: NodeJS.ProcessEnv = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(FSCHED_|NODE_TEST|npm_package_)/.test(name)),
  ),
  PATH: [
    dirname(process.env.npm_node_execpath ?? process.execPath),
    ...(process.env.PATH ?? '').split(':').filter((path) => !path.includes('node_modules')),
  ].join(':'),
};

export async function run(
  cwd: string,
  [file = '', ...args]: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<string> {
  try {
    return (
      await promisify(execFile)(file, args, { cwd, env: { ...USER_ENVIRONMENT, ...env } })
    ).stdout.trim();
  } catch (cause) {
    throw new Error(`${file} failed: ${Object(cause).stdout}`, { cause });
  }
}

const CLIENT = `import { createFschedClient } from 'fsched/client';
const client = createFschedClient({ url: process.env.FSCHED_API, token: process.env.TOKEN });
const { data } = await client.GET('/tasks');
console.log(data.tasks.map((task) => task.name).sort().join());
`;

/**
 * Runs the basic workflow with an installed program.
 * @param project a directory in which `fsched/client` resolves
 */
export async function runMainJob(program: readonly string[], project: string): Promise<void> {
  assert.equal(await run(project, [...program, '--version']), VERSION);
  const dataDir = join(project, 'data');
  const [file = '', ...args] = [...program, 'start', '--data-dir', dataDir, ...RUN_AS];
  using daemon = spawn(file, [...args, '--listen', '127.0.0.1:0', '--rest', '127.0.0.1:0'], {
    cwd: project,
    env: USER_ENVIRONMENT,
  });
  const exited = once(daemon, 'exit');
  let ready = '';
  let log = '';
  daemon.stdout.on('data', (text) => {
    ready += text;
  });
  daemon.stderr.on('data', (text) => {
    log += text;
  });
  await eventually('the ready line', async () => ready.includes('\n') || daemon.exitCode !== null);
  assert.equal(daemon.exitCode, null, log);

  const env = { FSCHED_API: JSON.parse(ready).rest, FSCHED_DATA_DIR: dataDir };
  const fsched = (...words: string[]): Promise<string> => run(project, [...program, ...words], env);
  assert.equal((await fetch(`${env.FSCHED_API}/healthz`)).status, 200);
  assert.match(await fsched('status'), /master/);

  await writeFile(join(project, 'square.sh'), 'echo $(($1 * $1))\n');
  await fsched('task', 'upload', 'square.sh', '--command', 'sh');
  await fsched('benchmark', 'square', '7');
  const { result, mode } = JSON.parse(await fsched('run', 'square', '7', '--json'));
  assert.deepEqual([result.stdout, mode], ['49\n', 'BENCHMARKED']);

  await writeFile(join(project, 'double.py'), 'def handler(event):\n    return 2 * event["n"]\n');
  await writeFile(join(project, 'triple.mjs'), 'export const handler = (event) => 3 * event.n;\n');
  await fsched('deploy', 'double.py');
  await fsched('deploy', 'triple.mjs');
  assert.equal(await fsched('invoke', 'double', '{"n":7}'), '14');
  assert.equal(await fsched('invoke', 'triple', '{"n":7}'), '21');

  await writeFile(join(project, 'client.mjs'), CLIENT);
  const TOKEN = (await readFile(join(dataDir, 'api-token'), 'utf8')).trim();
  assert.equal(await run(project, ['node', 'client.mjs'], { ...env, TOKEN }), 'double,square,triple');

  daemon.kill('SIGTERM');
  assert.deepEqual(await exited, [0, null], log);
}
