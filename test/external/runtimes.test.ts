/** Real interpreters of several versions on three nodes, and Java handlers under AWS's runtime client. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { EXIT } from '../../cli/exit-codes.ts';
import { condaPrefix, NO_CONDA } from '../support/conda.ts';
import { TestCluster } from '../support/daemon-process.ts';
import { FunctionUser } from '../support/function-user.ts';

const NO_MAVEN = spawnSync('mvn', ['--version']).status !== 0 && 'Maven is not installed';
const extra = NO_CONDA
  ? []
  : [await condaPrefix('python=3.13'), await condaPrefix('nodejs=22'), await condaPrefix('nodejs=20')];

// Only the third node has the other interpreter versions.
Object.assign(process.env, { PYENV_ROOT: '/nonexistent', UV_PYTHON_INSTALL_DIR: '/nonexistent' });
const cluster = await TestCluster.of(2);
const { PATH } = process.env;
process.env.PATH = [PATH, ...extra.map((prefix) => join(prefix, 'bin'))].join(':');
await cluster.join();
process.env.PATH = PATH;
await cluster.untilVoters(3);
const user = new FunctionUser(cluster.first);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

/**
 * Invokes the function both directly and as a durable run, asserts that the results are equal, and returns the result.
 */
async function invoke(name: string, event: unknown = {}) {
  const direct = await cluster.first.post(`/functions/${name}/invoke`, event);
  const durable = await cluster.first.post(`/functions/${name}/invoke?durable=true`, event);
  assert.deepEqual([direct.status, durable.status], [200, 200], JSON.stringify([direct.json, durable.json]));
  assert.deepEqual(direct.json, durable.json);
  return direct.json;
}

describe('runtime versions', { skip: NO_CONDA }, () => {
  test('requires-python selects the node and the wheels', async () => {
    user.write({
      'new/pyproject.toml':
        '[project]\nname = "new"\nversion = "1"\nrequires-python = "==3.13.*"\ndependencies = ["markupsafe"]',
      'new/app.py':
        'import sys, markupsafe._speedups\ntype Event = dict\ndef handler(event: Event):\n  return list(sys.version_info[:2])',
    });
    await user.ok('deploy', 'new');
    assert.deepEqual(await invoke('new'), [3, 13]);
  });

  test("update changes a function's runtime version, unless no node has the new version", async () => {
    user.write({
      'moved/requirements.txt': 'markupsafe',
      'moved/app.py': 'import sys, markupsafe._speedups\ndef handler(event):\n  return sys.version_info[1]',
    });
    await user.ok('deploy', 'moved');
    const before = await invoke('moved');
    await user.ok('update', 'moved', '--runtime', 'python3.13');
    assert.match(
      await user.fails(EXIT.FAILED, 'update', 'moved', '--runtime', 'python3.99'),
      /uv python install 3\.99/,
    );
    await user.ok('update', 'moved', '--env', 'A=1');
    assert.deepEqual([await invoke('moved'), await invoke('moved@1')], [13, before]);
  });

  for (const major of [20, 22])
    for (const file of ['index.mjs', 'index.cjs', ...(major >= 22 ? ['index.ts'] : [])])
      test(`${file} with a dependency runs on Node ${major}`, async () => {
        const name = `node${major}-${file.split('.')[1]}`;
        const body = 'async () => [ms("1s"), parseInt(process.versions.node)];';
        user.write({
          [`${name}/package.json`]: '{"dependencies": {"ms": "2.1.3"}}',
          [`${name}/${file}`]: file.endsWith('.cjs')
            ? `const ms = require("ms");\nexports.handler = ${body}`
            : `import ms from "ms";\nexport const handler = ${body}`,
        });
        await user.ok('deploy', name, '--runtime', `nodejs${major}.x`);
        assert.deepEqual(await invoke(name), [1000, major]);
      });
});

describe('Java', { skip: NO_MAVEN }, () => {
  const tool = (program: string, ...words: string[]) => execFileSync(program, words, { cwd: user.directory });

  test('Java jars and zips serve calls and report exceptions, and a missing class is refused', async () => {
    user.write({
      'Greeter.java': `package demo;
        public class Greeter {
          public String greet(java.util.Map<String, String> event) { return "Hello, " + event.get("name").trim(); }
        }`,
    });
    tool('javac', '-d', 'classes', 'Greeter.java');
    tool('jar', 'cf', 'greeter.jar', '-C', 'classes', '.');
    user.write({ 'zipped/lib/greeter.jar': user.read('greeter.jar') });
    for (const [path, name] of [
      ['greeter.jar', 'greeter'],
      ['classes', 'classes'],
      ['zipped', 'zipped'],
    ] as const) {
      await user.ok('deploy', path, '--handler', 'demo.Greeter::greet', '--memory', '256MiB');
      assert.equal(await invoke(name, { name: 'Zoë' }), 'Hello, Zoë');
    }
    const { status, json } = await cluster.first.post('/functions/greeter/invoke', {});
    assert.deepEqual([status, json.exception.type], [422, 'java.lang.NullPointerException']);
    assert.match(
      await user.fails(EXIT.FAILED, 'deploy', 'greeter.jar', '--handler', 'demo.Absent::greet'),
      /ClassNotFoundException/,
    );
    assert.match(
      await user.fails(EXIT.FAILED, 'update', 'greeter', '--handler', 'demo.Greeter::absent'),
      /NoSuchMethodException/,
    );
    assert.equal(await invoke('greeter', { name: 'Ada' }), 'Hello, Ada');
  });

  test('a Maven project is compiled with its dependencies', async () => {
    user.write({
      'project/pom.xml': `<project><modelVersion>4.0.0</modelVersion>
        <groupId>demo</groupId><artifactId>demo</artifactId><version>1</version>
        <properties><maven.compiler.source>11</maven.compiler.source><maven.compiler.target>11</maven.compiler.target></properties>
        <dependencies>
          <dependency><groupId>com.amazonaws</groupId><artifactId>aws-lambda-java-core</artifactId><version>1.2.3</version></dependency>
          <dependency><groupId>com.amazonaws</groupId><artifactId>aws-lambda-java-events</artifactId><version>3.16.1</version></dependency>
        </dependencies></project>`,
      'project/src/main/java/demo/App.java': `package demo;
        import com.amazonaws.services.lambda.runtime.*;
        import com.amazonaws.services.lambda.runtime.events.SQSEvent;
        public class App implements RequestHandler<SQSEvent, String> {
          public String handleRequest(SQSEvent event, Context context) {
            return context.getFunctionName() + " " + event.getRecords().get(0).getBody();
          }
        }`,
    });
    await user.ok('deploy', 'project', '--handler', 'demo.App');
    assert.equal(await invoke('project', { Records: [{ body: 'text' }] }), 'project text');
  });
});
