/** On 0.6.1, a tenant's network rules did not apply to its destinations and event sources. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { KEYS, startQueue } from '../../support/fake-sqs.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { release } from './releases.ts';

test('what the rules exclude keeps working after the upgrade, and is a problem until a rule admits it', async () => {
  await using cluster = await TestCluster.create(['--allow-dial', '127.0.0.1'], release('0.6.1'));
  const node = await cluster.add();
  await cluster.master();
  using user = new FunctionUser(node);
  using letters = await startQueue();
  using jobs = await startQueue();
  const own = ['--tenant', 'acme'];
  const keys = Object.entries(KEYS).flatMap((pair) => ['--env', pair.join('=')]);
  user.write({ 'app.mjs': 'export const handler = async (event) => event.Records.length;' });
  await user.ok('tenants', 'set', 'acme', '--network', 'none');
  await user.ok('deploy', 'app.mjs', ...own, ...keys, '--dead-letter-queue', letters.sqs.queue_url);
  const add = (name: string, url: string) => [
    'trigger',
    'add',
    name,
    'app',
    '--sqs',
    url,
    '--function-credentials',
    ...own,
  ];
  await user.ok(...add('jobs', jobs.sqs.queue_url));
  const problems = async (): Promise<string[]> =>
    (await node.get('/cluster')).json.health.problems.flatMap(
      ({ code, message }: { code: string; message: string }) => (code === 'outside-rules' ? message : []),
    );
  const bothWork = async (): Promise<void> => {
    letters.messages.clear();
    jobs.messages.add('job');
    await user.ok('submit', 'app', '{}', ...own);
    await eventually(
      'the job and the dead letter',
      () => jobs.messages.size === 0 && letters.messages.size === 1,
    );
  };

  await node.kill('SIGTERM');
  node.bundle = BUNDLE;
  await node.start();
  await eventually('the feature level', async () => (await node.get('/cluster')).json.feature_level >= 10);
  await user.ok('update', 'app', ...own, '--env', 'ROUND=2');
  await bothWork();
  assert.match(await user.fails(1, ...add('new', jobs.sqs.queue_url)), /outside the tenant's network rules/);

  assert.match((await user.run('tenants', 'set', 'acme', '--network', 'none')).stderr, /an exception/);
  await eventually('the problems', async () => (await problems()).length === 2);
  for (const message of await problems()) {
    const [, command = ''] = /only an exception .* with: fsched (.*)/.exec(message) ?? assert.fail(message);
    await user.ok(...command.split(' '));
    await bothWork();
  }
  await eventually('the end of the problems', async () => (await problems()).length === 0);

  await user.ok('tenants', 'set', 'acme', '--network', 'none');
  await eventually('the end of the consumer', async () =>
    /jobs is disconnected.*tenants\sset\sacme/s.test(await user.ok('trigger', 'list', ...own)),
  );
});
