/** The plans that workspace steps make. No process is started. */

import assert from 'node:assert/strict';
import {
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  symlinkSync,
} from 'node:fs';
import { describe, type TestContext, test } from 'node:test';
import type { BundleSource } from '../../../../node/code/bundle/types.ts';
import { ProcessControl } from '../../../../node/worker/process/process-control.ts';
import { commandStep } from '../../../../node/worker/workspace/command.ts';
import { layersStep, withWritableFiles } from '../../../../node/worker/workspace/layers.ts';
import type { LaunchPlan, StepFactory, WorkspaceServices } from '../../../../node/worker/workspace/step.ts';
import { virtualEnvironmentStep } from '../../../../node/worker/workspace/virtual-environment.ts';
import { scratch } from '../../../support/builders/directories.ts';
import { aLaunch } from '../../../support/builders/workloads.ts';

const deployed = (handler: object | null, more = {}) => ({ deployment: { handler, revision: 3, ...more } });
const HANDLER = deployed({ runtime: 'python', file: 'app/main.py' });
const SERVER = deployed({ runtime: 'http', language: 'python' });
const NO_INTERPRETER = {
  deployment: { ...SERVER.deployment, interpreter: { runtime: 'python', versions: '>=4' } },
};

/** Prepares one step. Of `files`, those in `code/` are the code, and those in `env/` are the dependencies. */
async function prepare(
  t: TestContext,
  factory: StepFactory,
  order: object,
  { files = {}, changes = {}, lacks = {} } = {},
) {
  const { at, remove } = scratch({ python: '', 'code/main.py': '', ...files });
  t.after(remove);
  mkdirSync(at('run'));
  const hasPackages = Object.keys(files).some((name) => name.startsWith('env/'));
  const plan: LaunchPlan = {
    program: ['unset'],
    control: new ProcessControl(),
    environment: {},
    runtimeVariables: {},
    input: () => null,
    codeDirectory: '/code',
    revision: 3,
    image: null,
    file: null,
    bytes: 0,
    allowance: { bytes: 0, files: 0 },
    environmentDirectory: hasPackages ? '/env' : null,
    access: { bundles: { code: at('code'), ...(hasPackages && { environment: at('env') }) } },
    ...changes,
  };
  const python = { runtime: 'python', version: '3.13.1', platform: 'cpython-313', executable: at('python') };
  const step = factory(
    {
      ...aLaunch({ fileName: 'main.py', ...order }),
      directory: at('run'),
      cwd: at('run/work'),
      owner: null,
      user: { user: { name: 'run', uid: 1, gid: 1 }, own: false, release: async () => {} },
      kill: new AbortController().signal,
      isWarm: false,
    },
    {
      isolator: { lacks, memoryLimitBytes: () => 64 * 1024 ** 2 },
      functions: () => ({ runtimes: () => [python] }),
    } as unknown as WorkspaceServices,
  );
  const outcome = await step?.prepare(plan);
  const result = outcome === undefined ? 'no step' : outcome.ok ? 'prepared' : JSON.stringify(outcome.error);
  return { result, plan, at, created: readdirSync(at('run'), { recursive: true, encoding: 'utf8' }).sort() };
}

describe('a release command or a one-off command', () => {
  const argv = ['migrate', 'a b'];

  test("is looked up by the shell, with the handler's variables and interpreter", async (t) => {
    const { result, plan, at } = await prepare(t, commandStep, {
      ...HANDLER,
      argv,
      function: { name: 'shop', version: 4 },
    });
    assert.deepEqual([result, plan.program], ['prepared', ['/bin/sh', '-c', 'exec "$@"', 'sh', ...argv]]);
    assert.partialDeepStrictEqual(plan.runtimeVariables, {
      AWS_LAMBDA_LOG_STREAM_NAME: 'shop/4',
      AWS_LAMBDA_FUNCTION_MEMORY_SIZE: '64',
      FSCHED_CODE_DIR: '/code',
    });
    assert.equal(readlinkSync(`${plan.runtimeVariables.PATH?.split(':')[0]}/python3`), at('python'));
    assert.ok(plan.access.readOnly?.includes(at('python')));
  });

  test("gets a server's variables for a server, and none for a plain program", async (t) => {
    const { K_REVISION, LAMBDA_TASK_ROOT } = (await prepare(t, commandStep, { ...SERVER, argv })).plan
      .runtimeVariables;
    assert.deepEqual([K_REVISION, LAMBDA_TASK_ROOT], ['main.py-1', undefined]);
    const { plan, created } = await prepare(t, commandStep, { argv });
    assert.deepEqual([plan.runtimeVariables, created], [{}, []]);
  });

  test("needs no shell in an image, and gets none of the node's paths there", async (t) => {
    const changes = { image: { program: ['/app/migrate'] } };
    const { result, plan } = await prepare(t, commandStep, { ...HANDLER, argv }, { changes });
    const { LD_LIBRARY_PATH, LAMBDA_RUNTIME_DIR, TZ } = plan.runtimeVariables;
    assert.deepEqual(
      [result, plan.program, LD_LIBRARY_PATH, LAMBDA_RUNTIME_DIR, TZ],
      ['prepared', ['/app/migrate'], undefined, undefined, ':UTC'],
    );
  });

  test('is refused for a bad argument or a missing interpreter, and leaves other runs alone', async (t) => {
    assert.match((await prepare(t, commandStep, { argv: ['\0'] })).result, /NUL character/);
    assert.match((await prepare(t, commandStep, { ...NO_INTERPRETER, argv })).result, /no python>=4 runtime/);
    assert.equal((await prepare(t, commandStep, HANDLER)).result, 'no step');
  });
});

describe('a writable layer', () => {
  test("covers each of a server's bundles, and counts against no limit while it is unused", async (t) => {
    const { result, plan, created, at } = await prepare(t, layersStep, SERVER, { files: { 'env/a': '' } });
    assert.deepEqual(created, ['layers', 'layers/code', 'layers/environment']);
    assert.deepEqual([result, plan.access.layers, plan.allowance.files], ['prepared', at('run/layers'), 21]);
  });

  test('is not made for a handler, for a build, or on a node that cannot mount it', async (t) => {
    for (const [order, lacks] of [
      [HANDLER, {}],
      [{ ...SERVER, build: { stage: 'build' } }, {}],
      [SERVER, { writableLayer: 'no overlayfs' }],
    ] as const)
      assert.equal((await prepare(t, layersStep, order, { lacks })).result, 'no step');
  });

  test("needs a writable copy of the bundle without root, and that follows none of the bundle's links", async (t) => {
    using root = scratch({ 'code/bin/run': '', outside: '' });
    const modes = () => ['code/bin/run', 'outside'].map((name) => statSync(root.at(name)).mode & 0o777);
    for (const name of ['code/bin/run', 'outside']) chmodSync(root.at(name), 0o555);
    symlinkSync('../outside', root.at('code/link'));
    const apply = t.mock.fn(async () => assert.deepEqual(modes(), [0o755, 0o555]));
    const source = { variant: { key: 'compiled', apply } } as unknown as BundleSource;
    const user = t.mock.method(process as Required<typeof process>, 'geteuid', () => 0);
    assert.equal(withWritableFiles(source), source);
    user.mock.mockImplementation(() => 1000);
    const variants = [source, {} as BundleSource].map((each) => withWritableFiles(each).variant);
    for (const variant of variants) await variant?.apply(root.at('code'));
    assert.deepEqual(
      [apply.mock.callCount(), ...variants.map((each) => each?.key)],
      [1, 'writable\0compiled', 'writable\0'],
    );
  });
});

describe('a virtual environment', () => {
  const PROJECT = { 'code/app/pyproject.toml': '[project]\nname = "shop"\nscripts = { shop = "main:run" }' };
  const PACKAGES = { 'env/site-packages/bin/flask': '' };
  const OLD = { deployment: { ...HANDLER.deployment, revision: 2 } };
  const SCRIPT = deployed(null, { interpreter: { runtime: 'python', versions: '' } });

  for (const [title, isMade, order, setting] of [
    ['a lone handler', false, HANDLER, {}],
    ['a handler in a project', true, HANDLER, { files: PROJECT }],
    ['a script in a project', true, { ...SCRIPT, entry: 'app/main.py' }, { files: PROJECT }],
    ['a script beside a project', false, SCRIPT, { files: PROJECT }],
    ['a handler with dependencies', true, HANDLER, { files: { 'env/site-packages/six.py': '' } }],
    ['runtime revision 2', false, OLD, { files: PACKAGES }],
    ['runtime revision 2 with layers', true, OLD, { changes: { layers: { packages: ['/opt/python'] } } }],
    [
      'copied layers',
      false,
      { deployment: { ...OLD.deployment, layerCopies: 'all' } },
      { changes: { layers: { packages: ['/opt/python'] } } },
    ],
    ['a server', true, SERVER, {}],
    ['a server without a bundle', false, SERVER, { changes: { access: {} } }],
    ['a server without its interpreter', false, NO_INTERPRETER, {}],
    ['a build command', true, { ...HANDLER, build: { stage: 'build' } }, {}],
  ] as const)
    test(`is ${isMade ? '' : 'not '}made for ${title}`, async (t) => {
      const { result, plan, created, at } = await prepare(t, virtualEnvironmentStep, order, setting);
      assert.deepEqual([result, plan.virtualEnvironment], ['prepared', isMade ? at('run/venv') : undefined]);
      assert.deepEqual([created.includes('venv/pyvenv.cfg'), plan.allowance.files], [isMade, created.length]);
    });

  test('is no part of a dependency build, or of another language', async (t) => {
    for (const order of [{ ...HANDLER, build: { stage: 'install' } }, deployed({ runtime: 'node' }), {}])
      assert.equal((await prepare(t, virtualEnvironmentStep, order)).result, 'no step');
  });

  test("has the project's and the dependencies' commands, and is read-only", async (t) => {
    const { at } = await prepare(t, virtualEnvironmentStep, HANDLER, { files: { ...PROJECT, ...PACKAGES } });
    assert.equal(readlinkSync(at('run/venv/bin/flask')), '/env/site-packages/bin/flask');
    assert.deepEqual(
      ['bin/shop', 'pyvenv.cfg'].map((name) => statSync(at('run/venv', name)).mode & 0o777),
      [0o500, 0o400],
    );
  });

  test("has a fallback from revision 4, and then shows the node's packages to a shell program", async (t) => {
    for (const [{ deployment }, revision, command, isVisible] of [
      [SCRIPT, 3, 'sh', false],
      [SCRIPT, 4, 'sh', true],
      [SCRIPT, 4, 'python3 -u', false],
      [SERVER, 4, 'sh', false],
    ] as const) {
      const order = { command, deployment: { ...deployment, revision } };
      const { at, created } = await prepare(t, virtualEnvironmentStep, order, { files: PACKAGES });
      assert.equal(readFileSync(at('run/venv/pyvenv.cfg'), 'utf8').includes('packages = true'), isVisible);
      assert.equal(created.includes('venv/fallback'), revision === 4);
    }
  });

  test('stands in for package managers in servers and build commands, from revision 4', async (t) => {
    for (const [base, revision, isLinked] of [
      [SERVER, 4, true],
      [SERVER, 3, false],
      [HANDLER, 4, false],
      [{ ...HANDLER, build: { stage: 'build' } }, 4, true],
    ] as const) {
      const order = { ...base, deployment: { ...base.deployment, revision } };
      const { created } = await prepare(t, virtualEnvironmentStep, order, { files: PACKAGES });
      assert.equal(created.includes('venv/bin/poetry'), isLinked, JSON.stringify(order));
    }
  });

  test('has the packages that a build command kept, from revision 4', async (t) => {
    const kept = { 'code/.fsched-python/bin/gunicorn': '' };
    const built = { sha256: 'a'.repeat(64) };
    for (const [more, files, target] of [
      [{ revision: 4, built }, kept, '/code/.fsched-python/bin/gunicorn'],
      [{ revision: 4, built }, {}, undefined],
      [{ revision: 3, built }, kept, undefined],
      [{ revision: 4 }, kept, undefined],
    ] as const) {
      const order = { deployment: { ...HANDLER.deployment, ...more } };
      const { plan, at } = await prepare(t, virtualEnvironmentStep, order, { files });
      assert.equal(plan.virtualEnvironment && readlinkSync(at('run/venv/bin/gunicorn')), target);
    }
  });

  test("hides the node's packages from a shell program's build command", async (t) => {
    const order = {
      command: 'sh',
      build: { stage: 'build' },
      deployment: { ...SCRIPT.deployment, revision: 4 },
    };
    const { at } = await prepare(t, virtualEnvironmentStep, order, { files: PACKAGES });
    assert.match(readFileSync(at('run/venv/pyvenv.cfg'), 'utf8'), /site-packages = false/);
  });

  test("hides the node's packages behind dependencies, unless those were built on top of them", async (t) => {
    for (const [files, isVisible] of [
      [{}, true],
      [PACKAGES, false],
      [{ 'env/site-packages/fsched-node-packages.pth': '' }, true],
    ] as const) {
      const { at } = await prepare(t, virtualEnvironmentStep, SERVER, { files });
      assert.match(
        readFileSync(at('run/venv/pyvenv.cfg'), 'utf8'),
        new RegExp(`site-packages = ${isVisible}`),
      );
    }
  });
});
