/** Tests deploying, updating and benchmarking a function that is a web server. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { requirementOf } from '../../../../../node/base/lib/interpreter-choice.ts';
import { patchConfig } from '../../../../../node/master/functions/deploy-changes.ts';
import { chooseHardwareProfiler } from '../../../../../node/master/profiling/profiler-choice.ts';
import type { DomainOffer } from '../../../../../node/master/scheduler/capacity/offers.ts';
import {
  type FunctionConfig,
  type SettingsPatch,
  toSettings,
} from '../../../../../protocols/schema/function-config.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { inspectUpload } from '../../../../support/detection.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';

const BOTH = { 'requirements.txt': 'flask', 'package.json': '{"dependencies": {"express": "5"}}' };

async function inspect(files: Record<string, string>, config: FunctionConfig) {
  const outcome = await inspectUpload(memoryFiles(files), 'code.tar.gz', config);
  if (!outcome.ok) throw new Error(outcome.error);
  return outcome.value;
}

test("a web server's command decides which runtime's dependencies are installed", async () => {
  const files = { ...BOTH, 'pkg/main.py': '', 'server.js': '', api: '\x7fELF\x02' };
  for (const [config, runtime] of [
    [{ serve: 'uvicorn pkg.main:app --port $PORT' }, 'python'],
    [{ serve: 'DEBUG=1 node ./server.js' }, 'node'],
    [{ serve: 'npm start' }, 'node'],
    [{ serve: 'flask run -p $PORT' }, 'python'],
    [{ serve: 'next start', runtime: 'nodejs' }, 'node'],
    [{ serve: './api' }, undefined],
  ] as const)
    assert.equal((await inspect(files, config)).declared?.runtime, runtime, config.serve);
});

test('a web server without dependencies still gets its interpreter', async () => {
  const { handler } = await inspect({ 'index.html': '' }, { serve: 'python -m http.server $PORT' });
  assert.deepEqual(requirementOf({ handler, dependencies: null }), { runtime: 'python', versions: '' });
});

test('conflicting web server settings are refused, but a flag overrides a conflict in fsched.json', async () => {
  const app = { 'app.py': 'def handler(event): pass' };
  await assert.rejects(inspect(app, { serve: 'x', handler: 'app.handler' }), /"handler"/);
  await assert.rejects(inspect(app, { port: 3000 }), /--serve/);
  for (const serve of [
    'uvicorn app:app --port ',
    'gunicorn -b : app:app',
    'gunicorn -b 0.0.0.0: app:app',
    'x --port= -v',
  ])
    await assert.rejects(inspect(app, { serve }), /single quotes/, serve);
  const runtimeWith = async (saved: object, flags: FunctionConfig) =>
    (await inspect({ ...app, 'fsched.json': JSON.stringify(saved) }, flags)).handler?.runtime;
  assert.equal(await runtimeWith({ handler: 'app.handler' }, { serve: 'x --port 80 -p 1' }), 'http');
  assert.equal(await runtimeWith({ serve: 'x', port: 3000 }, { handler: 'app.handler' }), 'python');
});

test("changing a function's kind changes its default concurrency, but not an explicit concurrency", async () => {
  const after = async (config: FunctionConfig, changes: SettingsPatch) => {
    const { fields, handler } = await inspect({ 'app.py': 'def handler(event): pass' }, config);
    const task = { ...fields, deployment: { handler, dependencies: null } } as Task;
    const { serve, port, scaling } = toSettings(patchConfig(task, changes));
    return [serve, port, scaling?.concurrency ?? 1];
  };
  assert.deepEqual(await after({ serve: 'x' }, { min_instances: 1 }), ['x', undefined, 80]);
  assert.deepEqual(await after({ serve: 'x', concurrency: 1 }, { port: 3000 }), ['x', 3000, 1]);
  assert.deepEqual(await after({ serve: 'x', port: 3000 }, { handler: 'app.handler' }), [
    undefined,
    undefined,
    1,
  ]);
  assert.deepEqual(await after({ min_instances: 1 }, { serve: 'x' }), ['x', undefined, 80]);
});

test('a web server is profiled with resctrl or wallclock, and is never simulated', () => {
  const domains = [{ node: 'a', ways: 8, freeWays: 8, cpus: 1, freeCpus: 1 } as DomainOffer];
  const choose = (wanted: 'auto' | 'cachegrind', ...available: string[]) => {
    const choice = chooseHardwareProfiler('a server', wanted, domains, () => available);
    return choice.ok ? [choice.value.profiler, choice.value.note !== null] : choice.error.code;
  };
  assert.deepEqual(choose('auto', 'resctrl', 'cachegrind', 'wallclock'), ['resctrl', false]);
  assert.deepEqual(choose('auto', 'cachegrind', 'wallclock'), ['wallclock', true]);
  assert.equal(choose('cachegrind', 'cachegrind'), 'UNPROCESSABLE');
});

const WORKSPACE = {
  '.python-version': '3',
  'pyproject.toml': '[tool.uv.workspace]\nmembers = ["backend", "jobs"]',
  'backend/pyproject.toml':
    '[project]\nname = "app"\ndependencies = ["fastapi[standard]"]\nscripts = {api = "app:run"}',
  'backend/src/app/main.py': '',
  'package.json': '{"dependencies": {"vite": "7"}}',
  'bun.lock': '',
  'start.sh': '# not jobs\ncd backend\nexec something',
};

test('a server at the root of a uv workspace gets the dependencies of the member that its command needs', async () => {
  const jobs = { 'jobs/pyproject.toml': '[project]\nname = "jobs"\ndependencies = ["celery"]' };
  for (const serve of [
    'fastapi run',
    'cd ./backend/ && fastapi run',
    'uv run --directory backend anything',
    'uvicorn app.main:app --port $PORT',
    'python -m app.main',
    'api',
    'sh start.sh',
  ])
    assert.equal(
      (await inspect({ ...WORKSPACE, ...jobs }, { serve })).declared?.source,
      'backend/pyproject.toml',
      serve,
    );
  assert.equal(
    (await inspect(WORKSPACE, { serve: 'python -m other' })).declared?.source,
    'backend/pyproject.toml',
  );
  assert.equal((await inspect({ ...WORKSPACE, ...jobs }, { serve: 'python -m other' })).declared, null);
  const own = { ...WORKSPACE, 'requirements.txt': 'fastapi' };
  assert.equal((await inspect(own, { serve: 'fastapi run' })).declared?.source, 'requirements.txt');
  await assert.rejects(inspect(WORKSPACE, { serve: 'vite preview' }), /bun\.lock/);
  const twin = { 'jobs/pyproject.toml': '[project]\nname = "jobs"\ndependencies = ["fastapi"]' };
  await assert.rejects(inspect({ ...WORKSPACE, ...twin }, { serve: 'fastapi run' }), /backend and jobs/);
  await assert.rejects(
    inspect({ ...WORKSPACE, 'jobs/pyproject.toml': '[' }, { serve: 'cd jobs; python -m x' }),
    /cannot parse/,
  );
});

test('a shell script gets the Python dependencies and the project beside it', async () => {
  const script = { 'run.sh': 'python app.py' };
  const declared = { ...script, 'requirements.txt': 'flask' };
  assert.equal((await inspect(declared, { entry: 'run.sh' })).declared?.runtime, 'python');
  assert.equal(
    (await inspect({ ...declared, tool: '\x7fELF\x02' }, { entry: 'tool', command: './tool' })).declared,
    null,
  );
  const project = {
    ...script,
    'app.py': '',
    'pyproject.toml': '[project]\nname = "a"\nscripts = {shop = "a:b"}',
  };
  for (const config of [{ entry: 'run.sh' }, { entry: 'app.py' }, { serve: 'sh run.sh' }])
    assert.equal((await inspect(project, config)).runtimeChoice?.requirement.runtime, 'python');
  assert.equal((await inspect(script, { entry: 'run.sh' })).runtimeChoice, null);
  assert.equal((await inspect(project, { serve: 'shop' })).handler?.language, 'python');
});
