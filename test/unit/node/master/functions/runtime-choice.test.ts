import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { checkOffered } from '../../../../../node/master/functions/runtime-choice.ts';
import { canRun } from '../../../../../node/master/scheduler/filters/platform.ts';
import type { CapacityNotice } from '../../../../../protocols/schema/capacity.ts';
import type { FunctionConfig } from '../../../../../protocols/schema/function-config.ts';
import { inspectUpload } from '../../../../support/detection.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';
import { NO_RULES } from '../../../../support/no-rules.ts';

const APP = { 'app.py': 'def handler(event): pass' };
const project = (versions: string) => ({
  'pyproject.toml': `[project]\nname = "a"\nrequires-python = "${versions}"`,
});

function inspect(files: Record<string, string | Buffer>, config: FunctionConfig = {}) {
  return inspectUpload(memoryFiles(files), 'f.zip', config);
}

async function versionsOf(files: Record<string, string | Buffer>, config: FunctionConfig = {}) {
  const inspected = await inspect(files, config);
  return inspected.ok ? (inspected.value.runtimeChoice?.requirement.versions ?? null) : 'refused';
}

const nodeWith = (...versions: string[]) =>
  ({
    interpreters: versions.map((version) => ({ runtime: 'python', version, platform: `p${version}` })),
  }) as unknown as CapacityNotice;

describe('the versions that a function accepts', () => {
  test('accepted interpreter versions come from the setting, .python-version and requires-python', async () => {
    const cases: [Record<string, string | Buffer>, string | undefined, string | null][] = [
      [{}, undefined, null],
      [{}, 'python3.13', '==3.13.*'],
      [{}, 'python3', null],
      [{ '.python-version': '# pinned\r\n3.12.4\r\n3.9\r\n' }, undefined, '==3.12.*'],
      [{ '.python-version': Buffer.from('\ufeff3.12\r\n', 'utf16le') }, undefined, '==3.12.*'],
      [{ '.python-version': 'cpython-3.13.1-linux-x86_64-gnu' }, undefined, '==3.13.*'],
      [{ '.python-version': 'system' }, undefined, null],
      [{ '.python-version': 'pypy3.10' }, undefined, 'refused'],
      [{ '.python-version': 'my-virtualenv' }, 'python3', null],
      [project('>= 3.13.0rc1, <4'), undefined, '>=3.13.0,<4'],
      [project('^3.12'), undefined, 'refused'],
      [{ ...project('>=3.9'), '.python-version': '3.10' }, undefined, '==3.10.*,>=3.9'],
      [{ ...project('>=3.9'), '.python-version': '3.10' }, 'python3.13', '==3.13.*,>=3.9'],
      [
        { 'pyproject.toml': '[tool.poetry.dependencies]\npython = "^3.12"\nsix = "*"' },
        undefined,
        '>=3.12,<4',
      ],
      [{}, 'nodejs22.x', 'refused'],
      [{}, 'provided.al2023', 'refused'],
    ];
    for (const [files, runtime, expected] of cases)
      assert.equal(
        await versionsOf({ ...APP, ...files }, runtime ? { runtime } : {}),
        expected,
        JSON.stringify([files, runtime]),
      );
  });

  test('interpreter version requirements apply to plain programs and to Node', async () => {
    assert.equal(
      await versionsOf({ 'run.py': 'print(1)', '.python-version': '3.12' }, { entry: 'run.py' }),
      '==3.12.*',
    );
    assert.equal(
      await versionsOf({ 'run.sh': 'true' }, { entry: 'run.sh', runtime: 'python3.12' }),
      'refused',
    );
    assert.equal(await versionsOf({ 'a.js': 'exports.handler = 1' }, { runtime: 'nodejs22.x' }), '==22.*');
  });

  test('placement uses the first interpreter on each node that meets the requirement', () => {
    const handler = { runtime: 'python', file: 'app.py', name: 'handler' } as const;
    const blob = { sha256: '', size: 0 };
    const fits = (versions: string | null, node: CapacityNotice, builtFor?: string) =>
      canRun(
        {
          deployment: {
            handler,
            dependencies: builtFor
              ? {
                  runtime: 'python',
                  manifest: '',
                  lock: blob,
                  environments: [{ platform: builtFor, ...blob }],
                }
              : null,
            ...(versions !== null && { interpreter: { runtime: 'python', versions } }),
          },
        },
        node,
        NO_RULES,
      );
    const both = nodeWith('3.11.2', '3.13.1');
    assert.deepEqual([fits('>=3.12', both), fits('>=3.12', nodeWith('3.11.2'))], [true, false]);
    assert.deepEqual([fits('>=3.12', both, 'p3.13.1'), fits('>=3.12', both, 'p3.11.2')], [true, false]);
    // A version without a requirement uses the node's default interpreter.
    assert.deepEqual([fits(null, both, 'p3.11.2'), fits(null, both, 'p3.13.1')], [true, false]);
  });

  test('a requirement that no node meets is refused, and the error names the version to install', async () => {
    const inspected = await inspect({ ...APP, ...project('>=3.13') });
    assert.ok(inspected.ok && inspected.value.runtimeChoice);
    const choice = inspected.value.runtimeChoice;
    assert.ok(checkOffered(choice, [nodeWith('3.11.2'), nodeWith('3.11.2', '3.14.0')]).ok);
    const refused = checkOffered(choice, [nodeWith('3.11.2')]);
    const empty = checkOffered(choice, []);
    assert.ok(!refused.ok && !empty.ok);
    assert.deepEqual([refused.error.code, empty.error.code], ['UNPROCESSABLE', 'UNAVAILABLE']);
    for (const value of ['pyproject.toml', '3.11.2', 'uv python install 3.13'])
      assert.ok(refused.error.message.includes(value));
  });

  test('the version to install meets every rule, and none is named if the rules contradict each other', () => {
    const messageFor = (...ranges: string[]) => {
      const rules = ranges.map((versions) => ({ versions, source: 'a file' }));
      const requirement = { runtime: 'python', versions: ranges.join(',') } as const;
      const refused = checkOffered({ requirement, rules }, [nodeWith('3.11.2')]);
      return refused.ok ? '' : refused.error.message;
    };
    assert.match(messageFor('>=3.9', '==3.13.*'), /uv python install 3\.13/);
    assert.match(messageFor('==3.13.*', '>=3.13.2'), /uv python install 3\.13/);
    assert.match(messageFor('==3.7.*'), /only 3\.8 and newer; the nodes have 3\.11\.2.*--runtime$/);
    for (const range of ['>=3.6,<3.10', '==3.8.*']) assert.match(messageFor(range), /uv python install 3\.8/);
    assert.match(messageFor('==3.12.*', '>=3.13'), /no version meets them all.*--runtime$/);
  });
});

test('a Java handler is found in a jar, a zip or a Maven project', async () => {
  const fileOf = async (paths: string[], handler = 'a.App::handle', text = '') => {
    const inspected = await inspect(Object.fromEntries(paths.map((path) => [path, text])), { handler });
    return inspected.ok ? `${inspected.value.declared?.runtime} ${inspected.value.handler?.file}` : 'refused';
  };
  assert.equal(await fileOf(['app.jar']), 'java app.jar');
  const plain = await inspect({ 'app.jar': 'PK' }, { command: 'java -jar' });
  assert.deepEqual(plain.ok && [plain.value.declared, plain.value.runtimeChoice], [null, null]);
  assert.equal(await fileOf(['app.jar'], 'a.App'), 'java app.jar');
  assert.equal(await fileOf(['lib/x.jar', 'a/App.class']), 'java a/App.class');
  assert.equal(await fileOf(['lib/x.jar']), 'java lib/x.jar');
  assert.equal(await fileOf(['pom.xml', 'src/main/java/a/App.java', 'old.jar']), 'java pom.xml');
  assert.equal(await fileOf(['pom.xml', 'src/x'], 'a.App', '<module>b</module>'), 'refused');
  assert.equal(await fileOf(['build.gradle', 'src/main/java/a/App.java']), 'refused');
  assert.equal(await fileOf(['app.jar'], 'App::App.Function::Handler'), 'refused');
  assert.equal(
    await fileOf(['app.py', 'tool.jar'], 'app.Handler', 'def Handler(event): pass'),
    'undefined app.py',
  );
});
