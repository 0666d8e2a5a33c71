/** graphile-worker, which keeps its queue in a PostgreSQL table. One of its tasks spawns the program. */
import { execFileSync } from 'node:child_process';
import { chownSync, existsSync, readdirSync } from 'node:fs';
import { copyFile, mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { startServer, temporaryDirectory, untilReady } from '../processes.ts';
import { measureByPipe } from './end-pipe.ts';
import { AT_ONCE, type System } from './system.ts';
import { CACHE, findProgram, runStep } from './tools.ts';

const ENVIRONMENT = join(CACHE, 'graphile-worker');
export const PACKAGE = join(ENVIRONMENT, 'node_modules', 'graphile-worker');
const DEBIAN = '/usr/lib/postgresql';

interface WorkerUtils {
  migrate(): Promise<void>;
  addJob(task: string, payload: unknown): Promise<unknown>;
  release(): Promise<void>;
}

function findPostgres(program: string): string | null {
  const versions = existsSync(DEBIAN) ? readdirSync(DEBIAN).sort((a, b) => Number(b) - Number(a)) : [];
  return findProgram(
    program,
    versions.map((version) => join(DEBIAN, version, 'bin')),
  );
}

/**
 * Starts PostgreSQL, listening only on a Unix socket in its own directory. PostgreSQL refuses to run as root, so root
 * starts it as the user `postgres`.
 */
export async function startPostgres(stack: AsyncDisposableStack): Promise<string> {
  const directory = await temporaryDirectory(stack, 'postgres');
  const idOf = (flag: string): number => Number(execFileSync('id', [flag, 'postgres'], { encoding: 'utf8' }));
  const user = process.getuid?.() === 0 ? { uid: idOf('-u'), gid: idOf('-g') } : {};
  if (user.uid !== undefined) chownSync(directory, user.uid, user.gid);
  const data = join(directory, 'data');
  const options = { ...user, cwd: directory, stdio: 'ignore' } as const;
  const initdb = ['--pgdata', data, '--username', 'postgres', '--auth', 'trust', '--no-sync'];
  runStep([findPostgres('initdb') ?? '', ...initdb], options);
  const listen = ['-k', directory, '-c', 'listen_addresses='];
  // On SIGTERM, PostgreSQL waits for its clients to disconnect. The clients treat any other kind of shutdown as an
  // error.
  const command = [findPostgres('postgres') ?? '', '-D', data, ...listen];
  const server = await startServer(stack, command, options, 'SIGTERM');
  // pg_ctl reads the server's status from this file too.
  const status = join(data, 'postmaster.pid');
  await untilReady(server, async () => (await readFile(status, 'utf8')).includes('\nready'));
  return `postgres://postgres@/postgres?host=${encodeURIComponent(directory)}`;
}

export const GRAPHILE_WORKER: System = {
  name: 'graphile-worker',
  missing() {
    if (!findPostgres('postgres')) return 'Install PostgreSQL (apt-get install postgresql).';
    return existsSync(PACKAGE) ? null : 'Get it from npm by --install.';
  },
  install() {
    runStep(['npm', 'install', '--prefix', ENVIRONMENT, 'graphile-worker@0.18.0']);
  },
  async start(stack) {
    const database = await startPostgres(stack);
    const { makeWorkerUtils } = (await import(pathToFileURL(join(PACKAGE, 'dist', 'index.js')).href)) as {
      makeWorkerUtils(options: { connectionString: string }): Promise<WorkerUtils>;
    };
    const utils = await makeWorkerUtils({ connectionString: database });
    stack.defer(() => utils.release());
    await utils.migrate();
    const directory = await temporaryDirectory(stack, 'graphile-worker');
    await mkdir(join(directory, 'tasks'));
    await copyFile(join(import.meta.dirname, 'graphile-task.mjs'), join(directory, 'tasks', 'run.mjs'));
    const worker = [process.execPath, join(PACKAGE, 'dist', 'cli.js')];
    const flags = ['--connection', database, '--jobs', String(AT_ONCE)];
    await startServer(stack, [...worker, ...flags], { stdio: 'ignore', cwd: directory });
    return measureByPipe(stack, directory, (command) => utils.addJob('run', command));
  },
};
