/** Event sources on real daemons, with a minimal imitation of SQS. test/external/ has the tests against brokers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SourceSite } from '../../support/event-sources.ts';
import { eventually } from '../../support/eventually.ts';
import { KEYS, startQueue } from '../../support/fake-sqs.ts';
import { barriers, launchBrowser, visit, WITHOUT_BROWSER } from '../ui/browser.ts';

test('event sources', async (t) => {
  Object.assign(process.env, {
    AWS_ACCESS_KEY_ID: 'node',
    AWS_SECRET_ACCESS_KEY: 'own',
    AWS_EC2_METADATA_DISABLED: 'true',
  });
  using queue = await startQueue();
  await using site = await new SourceSite().start(2);
  const { sqs } = queue;

  await t.test(
    "a broker that cannot be used is refused, and the node's own credentials are never tried",
    async () => {
      for (const [body, cause] of [
        [{ sqs }, /neither the trigger nor its function/],
        [{ sqs, credentials: { ...KEYS, AWS_ACCESS_KEY_ID: 'wrong' } }, /the AWS credentials are wrong/],
        [{ sqs: { queue_url: sqs.queue_url.replace('.1:', '.2:') }, credentials: KEYS }, /private network/],
        [{ kafka: { brokers: ['127.0.0.2:9092'], topic: 'jobs' } }, /private network/],
      ] as const) {
        const { status, json: refusal } = await site.put('jobs', body);
        assert.deepEqual([status, cause.test(refusal.message)], [422, true], refusal.message);
      }
      assert.deepEqual([...queue.keys], ['wrong']);
      const add = ['trigger', 'add', 'jobs', 'relay', '--sqs', sqs.queue_url];
      assert.match(await site.user.fails(2, ...add, '--retries', '1'), /--retries does not apply to --sqs/);
    },
  );

  await t.test('a message is deleted only after a success, also once its node is drained', async () => {
    await site.add('jobs', { sqs, credentials: KEYS, batch_size: 5 });
    const again = ['trigger', 'add', 'jobs', 'relay', '--sqs', sqs.queue_url, '--function-credentials'];
    assert.match(await site.user.fails(2, ...again), /trigger jobs has --batch-size; /);
    site.handle = () => Promise.reject(new Error('not yet'));
    queue.messages.add('one');
    const { nodes } = await site.status('jobs', ({ last_failure }) => /not yet/.test(last_failure?.message));
    const consumer = site.cluster.nodes.find(({ name }) => name === nodes[0]) ?? assert.fail();
    await consumer.post(`/cluster/workers/${consumer.peer}/drain`, { drained: true });
    await site.status('jobs', (status) => status.nodes.length === 1 && status.nodes[0] !== nodes[0]);
    assert.equal(queue.messages.size, 1);
    site.handle = () => null;
    await eventually('the deletion', () => queue.messages.size === 0);
  });

  await t.test(
    'the dashboard shows the last error as text, and pauses the source',
    { skip: WITHOUT_BROWSER },
    async () => {
      site.handle = () => Promise.reject(new Error('<b>broken</b>'));
      queue.messages.add('two');
      const { rest, apiToken } = site.cluster.first;
      await using browser = await launchBrowser();
      const { page } = await visit(browser, `${rest}/ui#/triggers`, apiToken);
      await page.getByRole('cell', { name: '<b>broken</b>' }).waitFor();
      assert.deepEqual(await barriers(page), []);
      await page.getByRole('button', { name: 'Pause jobs' }).click();
      await page.getByRole('cell', { name: 'paused', exact: true }).waitFor();
      await page.getByRole('button', { name: 'Resume jobs' }).waitFor();
    },
  );
  await site.remove('jobs');
});
