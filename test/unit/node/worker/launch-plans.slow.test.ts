/**
 * The recorded launch plans of every kind of workload and every runtime revision: what the driver is told to start.
 * Deployed functions depend on them. After an intended change, rewrite them with FSCHED_REWRITE=1 and review the diff.
 */

import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { OWN_ARCHITECTURE } from '../../../../node/code/images/start.ts';
import type { Installation } from '../../../../node/code/runtimes/types.ts';
import { notStarted } from '../../../../node/worker/process/launch.ts';
import { instanceWorkload, workerWorkload } from '../../../../node/worker/workload.ts';
import { Workspace } from '../../../../node/worker/workspace/workspace.ts';
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import { DEFAULT_SCALING, type Deployment } from '../../../../protocols/schema/function.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { LATEST_REVISION } from '../../../../protocols/schema/runtime-revision.ts';
import { unexpected } from '../../../support/builders/calls.ts';
import { dispatchOf } from '../../../support/builders/entities.ts';
import { functionBench, sandboxed } from './function-bench.ts';
import { NEEDS_ROOT, NO_SANDBOX } from './isolation/machine.ts';
import { openSite } from './resident-bench.ts';

const FILE = join(import.meta.dirname, 'launch-plans.txt');
const CHECKOUT = join(import.meta.dirname, '../../../..');
const PLATFORM = 'platform';
const SHA256 = '0'.repeat(64);
const SERVER = { runtime: 'http', file: 'app.py', name: 'server', command: 'python app.py' } as const;
const VARIANT = { layers: [], entrypoint: [], command: ['/app'], environment: ['A=image'], ports: [] };

const DEPLOYMENTS: Record<string, Partial<Deployment>> = {
  program: {},
  python: { handler: { runtime: 'python', file: 'app.py', name: 'handler' } },
  node: { handler: { runtime: 'node', file: 'app.js', name: 'handler' } },
  server: { handler: { ...SERVER, language: 'python' } },
  image: {
    handler: { runtime: 'http', file: 'app', name: 'server' },
    image: {
      sha256: SHA256,
      variants: [{ ...VARIANT, architecture: OWN_ARCHITECTURE, workingDirectory: '/' }],
    },
  },
};

const KINDS: Record<string, readonly [Partial<Dispatch>, deployments: string]> = {
  run: [{}, 'program python node server image'],
  'run in an instance': [{ reuseProcess: true }, 'python'],
  benchmark: [{ measure: { profiler: 'cachegrind', ways: 1, wayBytes: 1 } }, 'program python'],
  command: [{ argv: ['/app', '--all'] }, 'python server image'],
  build: [{ build: { stage: 'build', runtime: 'python', platform: PLATFORM } }, 'server'],
  'dependency build': [{ build: { stage: 'install', runtime: 'python', platform: PLATFORM } }, 'python'],
  instance: [{}, 'python node server image'],
  worker: [{}, 'server image'],
};

function* linesOf(value: unknown, path: string): Generator<string> {
  const isLeaf =
    typeof value !== 'object' || value === null || (Array.isArray(value) && typeof value[0] !== 'object');
  if (!isLeaf) for (const [key, part] of Object.entries(value)) yield* linesOf(part, `${path}.${key}`);
  else if (value !== undefined && !/accounts/i.test(path))
    yield `${path.slice(1)} = ${JSON.stringify(value)}`;
}

const skip = NEEDS_ROOT || NO_SANDBOX;

test('each kind of workload gets its recorded launch plan in each runtime revision', { skip }, async (t) => {
  const runtimes: Installation[] = [];
  const instrument = {
    wrap: async (words: readonly string[]) => ['/profiler', ...words] as const,
    collect: unexpected,
    reading: () => fail('none'),
  };
  await using node = await functionBench(
    { isolation: sandboxed(), instrument, base: '/tmp' },
    {
      runtimes: () => runtimes,
      images: { acquire: async () => succeed({ directory: join(root, 'image'), entries: [], release() {} }) },
      builder: async () => ({
        command: (request) =>
          succeed({
            words: ['/builder', JSON.stringify(request)],
            variables: {},
            readOnly: [],
            routes: { registries: [], upstream: { http: '', https: '', noProxy: '' } },
          }),
      }),
    },
  );
  const root = node.bench.directory;
  for (const path of ['image/etc', 'image/bin']) mkdirSync(join(root, path), { recursive: true });
  for (const path of ['python', 'node', 'image/app', 'image/bin/sh', 'image/etc/passwd', 'image/etc/group'])
    writeFileSync(join(root, path), '', { mode: 0o755 });
  runtimes.push(
    { runtime: 'python', version: '3.12.1', platform: PLATFORM, executable: join(root, 'python') },
    { runtime: 'node', version: '24.1.0', platform: PLATFORM, executable: join(root, 'node') },
  );
  const code = await node.deploy({ 'app.py': '', 'app.js': '' });

  let planned = Promise.withResolvers<object>();
  const { create } = Workspace;
  const { prepare } = Workspace.prototype;
  t.mock.method(Workspace, 'create', (...[request, services]: Parameters<typeof create>) => {
    // The plans must not depend on what this machine's kernel supports.
    Object.defineProperty(services.isolator, 'lacks', { value: {}, configurable: true });
    return create(request, { ...services, lang: 'C.UTF-8' });
  });
  t.mock.method(Workspace.prototype, 'prepare', async function (this: Workspace) {
    const plan = await prepare.call(this).catch((error) => notStarted(error.stack));
    if (!plan.ok) planned.reject(new Error(plan.error.message));
    else {
      const { program, environment, input, access, file, allowance, mayRemove } = plan.value;
      // The contents of the entries include this machine's accounts.
      const pending = access.pending && { pending: access.pending.map(([name]) => name) };
      planned.resolve({
        program,
        environment,
        input,
        access: { ...access, ...pending },
        file,
        allowance,
        mayRemove,
      });
    }
    return notStarted('only the plan is wanted');
  });

  async function planOf(kind: string, dispatch: Dispatch): Promise<string[]> {
    planned = Promise.withResolvers();
    if (kind === 'instance' || kind === 'worker') {
      const task = { settings: { processes: [{ type: 'clock', value: 'python clock.py' }] } };
      const workload =
        kind === 'worker' ? workerWorkload(dispatch, task, 'clock') : instanceWorkload(dispatch);
      const site = openSite(node.bench.sites, workload, undefined, { loaded: 1 });
      await planned.promise.finally(() => site.close());
    } else await Promise.all([node.run(dispatch), planned.promise]);
    return [...linesOf(await planned.promise, '')].map((line) =>
      line
        .replaceAll(root, 'ROOT')
        .replaceAll(/data-\w+/g, 'DATA')
        .replaceAll(CHECKOUT, 'FSCHED')
        .replaceAll(/[^"]*\/server-bridge[^"]*/g, 'BRIDGE')
        .replaceAll(dispatch.runId, 'RUN')
        .replaceAll(/resident[0-9a-f]{16}/g, 'residentID')
        .replaceAll(/[0-9a-f]{32,64}/g, 'HASH')
        .replaceAll(/[^"]*fsched-[0-9a-f]{12}/g, 'SECRETS')
        .replaceAll(/\b\d{13}\b/g, 'DEADLINE'),
    );
  }

  const sections: string[] = [];
  for (const [kind, [changes, names]] of Object.entries(KINDS))
    for (const name of names.split(' ')) {
      let previous: string[] = [];
      for (let revision = 1; revision <= LATEST_REVISION; revision++) {
        const id = `plan${sections.length}x`;
        const lines = await planOf(
          kind,
          dispatchOf({
            ...code,
            runId: id,
            taskId: 'task',
            ways: 1,
            domain: node.bench.domain.id,
            command: name === 'program' ? '/bin/sh' : 'python3',
            function: { name: 'f', version: 2 },
            qualifier: 'live',
            parameters: '{"a":1}',
            environment: [
              { name: 'A', value: 'task' },
              ...(name === 'server' ? [{ name: 'GUNICORN_CMD_ARGS', value: '-w 2' }] : []),
            ],
            secrets: [{ name: 'key', value: Buffer.from('secret') }],
            memoryBytes: 256 * 1024 ** 2,
            graceMs: 7000,
            healthPath: '/health',
            scaling: { ...DEFAULT_SCALING, concurrency: 3 },
            deployment: { handler: null, dependencies: null, revision, ...DEPLOYMENTS[name] },
            ...changes,
          }),
        );
        const removed = previous
          .filter((line) => !lines.includes(line))
          .map((line) => `- ${line.split(' ', 1)}`);
        const added = lines.filter((line) => !previous.includes(line)).map((line) => `+ ${line}`);
        sections.push([`# ${kind}, ${name}, revision ${revision}`, ...removed, ...added, ''].join('\n'));
        previous = lines;
      }
    }
  if (process.env.FSCHED_REWRITE === '1') writeFileSync(FILE, sections.join(''));
  else assert.equal(sections.join(''), readFileSync(FILE, 'utf8'));
});
