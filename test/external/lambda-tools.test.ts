/** The AWS CLI and OpenTofu manage functions. OpenTofu uses the real AWS provider, which takes 1.3 GB. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { condaPrefix, NO_CONDA } from '../support/conda.ts';
import { TestCluster } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';
import { startQueue } from '../support/fake-sqs.ts';
import { FunctionUser } from '../support/function-user.ts';
import { codeOf, ROLE, RUNTIME } from '../support/lambda/managed-function.ts';
import { requestUrl } from '../support/lambda/url-request.ts';
import { NO_NAMESPACE, testOnLoopback } from '../support/loopback-only.ts';

const install = async () => ({
  tofu: await condaPrefix('opentofu=1.11.5', 'terraform-provider-aws=6.46.0'),
  aws: await condaPrefix('awscli=2.36.47'),
});
const options = { file: import.meta.filename, prepare: install, skip: NO_CONDA || NO_NAMESPACE };

testOnLoopback("Lambda's tools manage functions", options, async (t) => {
  const prefixes = await install();
  await using cluster = await TestCluster.of(3, [
    '--function-urls',
    '127.0.0.1:0',
    '--allow-dial',
    '127.0.0.1',
  ]);
  using queue = await startQueue();
  const node = await cluster.follower();
  using user = new FunctionUser(node);
  const key = await user.json('token', 'create', '--aws', '--scope', 'operate');
  // The tools must not use the machine's AWS profile, proxy or metadata service.
  const env = {
    PATH: process.env.PATH,
    HOME: user.directory,
    AWS_ACCESS_KEY_ID: key.aws_access_key_id,
    AWS_SECRET_ACCESS_KEY: key.aws_secret_access_key,
    AWS_ENDPOINT_URL: node.rest,
    AWS_REGION: 'eu-central-1',
    AWS_EC2_METADATA_DISABLED: 'true',
    CHECKPOINT_DISABLE: '1',
    TF_VAR_endpoint: node.rest,
    TF_VAR_runtime: RUNTIME,
    TF_VAR_queues: new URL(queue.sqs.queue_url).origin,
  };
  const run = (program: string, words: readonly string[]): Promise<string> =>
    promisify(execFile)(program, words, { env, cwd: user.directory }).then(
      ({ stdout }) => stdout,
      (error) => Promise.reject(new Error(`${error.message}\n${error.stdout}`)),
    );
  const pack = (edition: string) => {
    user.write({ 'app.py': codeOf(edition) });
    return run('python3', ['-m', 'zipfile', '-c', 'function.zip', 'app.py']);
  };
  const tasks = async () => (await node.get('/tasks')).json.tasks;

  await t.test('the AWS CLI manages a function, and its waiters and paginators work', async () => {
    const aws = async (command: string) =>
      JSON.parse((await run(join(prefixes.aws, 'bin/aws'), ['lambda', ...command.split(' ')])) || 'null');
    const on = (command: string) => aws(`${command} --function-name shop`);
    const zip = '--zip-file fileb://function.zip';
    await pack('a');
    await on(`create-function --runtime ${RUNTIME} --role ${ROLE} --handler app.handler --timeout 60 ${zip}`);
    await on('wait function-active-v2');
    await on('update-function-configuration --environment Variables={WORD=one}');
    await on('wait function-updated');
    assert.equal((await on('publish-version')).Version, '1');
    await pack('b');
    assert.equal((await on(`update-function-code --publish ${zip}`)).Version, '2');
    await on('wait published-version-active --qualifier 2');
    assert.deepEqual(await on('list-versions-by-function --page-size 1 --query Versions[].Version'), [
      '$LATEST',
      '1',
      '2',
    ]);
    await on('create-alias --name live --function-version 1');
    assert.equal((await on('invoke response.json --qualifier live')).ExecutedVersion, '1');
    assert.deepEqual(JSON.parse(user.read('response.json').toString()), { edition: 'a', word: 'one' });
    const { FunctionUrl } = await on('create-function-url-config --auth-type NONE');
    await on(
      'add-permission --statement-id all --action lambda:InvokeFunctionUrl --principal * --function-url-auth-type NONE',
    );
    assert.deepEqual((await requestUrl(FunctionUrl)).json(), { edition: 'b', word: 'one' });
    await assert.rejects(
      on('update-function-configuration --tracing-config Mode=Active'),
      /InvalidParameterValueException.*TracingConfig/,
    );
    await on('delete-function');
    assert.deepEqual([await aws('list-functions'), await tasks()], [{ Functions: [] }, []]);
  });

  await t.test(
    'OpenTofu creates a function, plans no further changes, updates the function and destroys it',
    async () => {
      const tofu = (...words: string[]) => run(join(prefixes.tofu, 'bin/tofu'), [...words, '-no-color']);
      user.write({
        'main.tf': readFileSync(join(import.meta.dirname, '../support/lambda/main.tf')),
        '.tofurc': `provider_installation {\n  filesystem_mirror { path = "${join(prefixes.tofu, 'plugins')}" }\n}\n`,
      });
      await tofu('init');
      let url = '';
      for (const edition of ['1', '2']) {
        await pack(edition);
        user.write({ 'terraform.tfvars': `edition = ${edition}\n` });
        await tofu('apply', '-auto-approve');
        // The exit code is 2 if the plan is not empty.
        assert.match(await tofu('plan', '-detailed-exitcode'), /No changes/);
        const outputs = JSON.parse(await tofu('output', '-json'));
        url = outputs.url.value;
        assert.equal(outputs.version.value, edition);
        assert.deepEqual((await requestUrl(url)).json(), { edition, word: `word ${edition}` });
        queue.messages.add(`job ${edition}`);
        await eventually('the mapping to consume', () => queue.messages.size === 0);
      }
      await tofu('destroy', '-auto-approve');
      assert.deepEqual([await tasks(), (await requestUrl(url)).status], [[], 404]);
      assert.deepEqual((await user.json('trigger', 'list')).event_sources, []);
    },
  );
});
