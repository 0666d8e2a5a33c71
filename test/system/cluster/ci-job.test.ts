/** Checks the manual's GitHub Actions job, and runs its commands against a real daemon. */
import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { parse } from 'yaml';
import { EXIT } from '../../../cli/exit-codes.ts';
import { ROOT } from '../../../site/navigation.ts';
import { directoryWith } from '../../support/builders/directories.ts';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';

const PAGE = readFileSync(join(ROOT, 'docs/deploy/ci.md'), 'utf8');
const blockOf = (language: string, at = 0): string =>
  [...PAGE.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, 'gms'))][at]?.[1] ??
  assert.fail(language);

interface Step {
  readonly if?: string;
  readonly run?: string;
  readonly env?: Readonly<Record<string, string>>;
}

/** The built bundle takes the place of the package, whose installation `test:install` checks. */
const PRELUDE = `
npm() { [ "$*" = "install --global --allow-remote=root $TEST_BUNDLE" ]; }
fsched() { "$TEST_NODE" "$TEST_BUNDLE" "$@"; }
`;

const handlerOf = (edition: string): string => `import os
def handler(event):
    print("called")
    return ["${edition}", open(os.environ["FSCHED_SECRETS_DIR"] + "/KEY").read()]
`;

const skip = spawnSync('actionlint', ['-version']).status !== 0 && 'actionlint is not on PATH';

test('actionlint accepts the job', { skip }, () => {
  for (const input of [blockOf('yaml'), blockOf('yaml', 1)]) {
    const { status, stdout } = spawnSync('actionlint', ['-'], { input, encoding: 'utf8' });
    assert.equal(status, 0, stdout);
  }
});

test("the job deploys and keeps secrets, and its token cannot delete or reach another tenant's data", async (t) => {
  await using cluster = await TestCluster.of(1);
  const node = await cluster.master();
  using admin = new FunctionUser(node);
  admin.write({ 'shop/app.py': handlerOf('old'), key: 'hidden' });
  await admin.ok('deploy', 'shop', '--secret', 'KEY=key', '--volume', 'orders:/data');
  await admin.ok('tenants', 'set', 'acme');
  const token = await admin.ok(...blockOf('sh').trim().split(' ').slice(1));

  const checkout = directoryWith(t, { 'app.py': handlerOf('new') });
  const runner = {
    PATH: process.env.PATH,
    HOME: directoryWith(t),
    TEST_NODE: process.execPath,
    TEST_BUNDLE: BUNDLE,
  };
  const shell = (command: string, variables = {}): Promise<{ stdout: string; stderr: string }> =>
    promisify(execFile)('bash', ['-e', '-c', PRELUDE + command], {
      cwd: checkout,
      env: { ...runner, ...variables },
    });
  const context: Readonly<Record<string, string>> = {
    'vars.FSCHED_PACKAGE': BUNDLE,
    'vars.FSCHED_URL': node.rest,
    'secrets.FSCHED_TOKEN': token,
  };
  const evaluate = (text: string): string =>
    text.replace(/\$\{\{ (\S+) \}\}/g, (_, name: string) => context[name] ?? assert.fail(name));
  const steps: readonly Step[] = parse(blockOf('yaml')).jobs.deploy.steps;
  let transcript = '';
  for (const { run = '', env = {} } of steps) {
    const variables = Object.entries(env).map(([name, value]) => [name, evaluate(value)]);
    const { stdout, stderr } = await shell(run, Object.fromEntries(variables));
    transcript += stdout + stderr;
  }
  assert.deepEqual(JSON.parse(await admin.ok('invoke', 'shop')), ['new', 'hidden']);
  assert.equal(transcript.includes(token), false);
  assert.match(transcript, /\bhandler in app\.py/);
  assert.doesNotMatch(transcript, /handler handler/);
  assert.deepEqual(JSON.parse((await shell('fsched logout --json')).stdout), { deleted: false });

  const login = `echo "$TOKEN" | fsched login ${node.rest}`;
  await assert.rejects(shell(login, { TOKEN: `${token.slice(0, -4)}AAAA` }), { code: EXIT.REFUSED });
  await shell(login, { TOKEN: token });
  await shell('fsched logs shop && fsched functions list');
  await assert.rejects(shell('fsched logs nosuch'), { code: EXIT.NOT_FOUND, stderr: /function/ });
  await assert.rejects(shell('fsched logs ab…cd'), { code: EXIT.NOT_FOUND, stderr: /run/ });
  await shell('fsched update shop --unset volume --yes');
  for (const command of ['volume delete orders --yes', 'function delete shop --yes'])
    await assert.rejects(shell(`fsched ${command}`), { code: EXIT.REFUSED, stderr: /operate/ }, command);
  await assert.rejects(shell('fsched deploy . --name shop --tenant acme'), { code: EXIT.REFUSED });
});

test('the job for pull requests makes a preview, and removes it', async (t) => {
  await using cluster = await TestCluster.of(1);
  const node = await cluster.master();
  using admin = new FunctionUser(node);
  const context: Readonly<Record<string, string>> = {
    'vars.FSCHED_PACKAGE': BUNDLE,
    'vars.FSCHED_URL': node.rest,
    'secrets.FSCHED_PREVIEW_TOKEN': await admin.ok(...blockOf('sh', 1).trim().split(' ').slice(1)),
    'github.event.repository.name': 'My.Shop',
    'github.event.number': '12',
  };
  const job = parse(
    blockOf('yaml', 1).replace(/\$\{\{ (\S+) \}\}/g, (_, name) => context[name] ?? assert.fail(name)),
  ).jobs.preview;
  const cwd = directoryWith(t, {
    'fsched.json': '{"name": "shop"}',
    'app.py': 'def handler(event): return 7',
  });
  const runner = {
    PATH: process.env.PATH,
    HOME: directoryWith(t),
    TEST_NODE: process.execPath,
    TEST_BUNDLE: BUNDLE,
  };
  async function play(isClosed: boolean): Promise<void> {
    for (const { if: condition, run = '', env } of job.steps as Step[])
      if (condition === undefined || condition.includes('==') === isClosed)
        await promisify(execFile)('bash', ['-e', '-c', PRELUDE + run], {
          cwd,
          env: { ...runner, ...job.env, ...env },
        });
  }
  await play(false);
  assert.equal(await admin.ok('invoke', 'shop', '--stage', 'preview/My.Shop-12'), '7');
  await admin.fails(EXIT.NOT_FOUND, 'invoke', 'shop');
  await play(true);
  await play(true);
  assert.deepEqual((await admin.json('function', 'list')).functions, []);
});
