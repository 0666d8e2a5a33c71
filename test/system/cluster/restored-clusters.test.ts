/** What a rehearsal and a restored copy send to the original's outside world, and the options that they need. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createTcpServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { PERIOD_MS } from '../../../node/master/triggers/problems/notifier.ts';
import { scratch } from '../../support/builders/directories.ts';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { KEYS, startQueue } from '../../support/fake-sqs.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NO_NAMESPACE, testOnLoopback } from '../../support/loopback-only.ts';
import { NO_NFTABLES } from '../../support/network-lab.ts';
import { RabbitMq, WITHOUT_RABBITMQ } from '../../support/rabbitmq.ts';
import { NO_SERVER_SANDBOX } from '../../support/server-sandbox.ts';

const RECEIVER = 'http://127.0.0.1:9001';
const AUTHORITY_PORT = 9002;
const MAILER = `import urllib.request
def handler(event):
    try:
        return urllib.request.urlopen("${RECEIVER}/mail").status
    except OSError:
        return "refused"
`;
const ORIGINAL_FLAGS = ['--function-urls', '127.0.0.1:0', '--allow-network'];
const options = {
  file: import.meta.filename,
  prepare: async () => undefined,
  skip:
    NO_NAMESPACE ||
    NO_NFTABLES ||
    NO_SERVER_SANDBOX ||
    WITHOUT_RABBITMQ ||
    (spawnSync('restic', ['version']).status !== 0 && 'needs restic'),
};

testOnLoopback('restored clusters', options, async (t) => {
  const contacts = new Set<string>();
  await using stack = new AsyncDisposableStack();
  const receiver = createServer((request, response) => {
    contacts.add(request.url?.slice(1) ?? '');
    response.end();
  });
  await once(stack.use(receiver).listen(Number(new URL(RECEIVER).port), '127.0.0.1'), 'listening');
  stack.defer(() => receiver.closeAllConnections());
  const watchPort = (port: number, what: string) => {
    const server = createTcpServer((socket) => void (contacts.add(what) && socket.destroy()));
    return once(stack.use(server).listen(port, '127.0.0.1'), 'listening');
  };
  await watchPort(AUTHORITY_PORT, 'authority');
  using source = await startQueue();
  using destination = await startQueue();
  const contacted = () =>
    [
      ...contacts,
      ...(source.keys.size ? ['source'] : []),
      ...(destination.keys.size ? ['destination'] : []),
    ].sort();

  using root = scratch();
  await using cluster = await TestCluster.create(['--allow-dial', '127.0.0.1']);
  using user = new FunctionUser(await cluster.add(ORIGINAL_FLAGS));
  const ok = (line: string) => user.ok(...line.split(' '));
  user.write({
    'mailer.py': MAILER,
    password: 'open sesame',
    secret: `whsec_${Buffer.alloc(24).toString('base64')}`,
  });
  const access = `${root.at('repository')} --password-file password`;
  const variables = Object.entries(KEYS).map(([name, value]) => `--env ${name}=${value}`);
  await ok(
    `deploy mailer.py --network --url public --on-success ${destination.sqs.queue_url} ${variables.join(' ')}`,
  );
  await ok(`trigger add jobs mailer --sqs ${source.sqs.queue_url} --function-credentials`);
  {
    await using broker = await RabbitMq.create();
    await broker.start();
    await (await broker.channel()).assertQueue('orders');
    const trigger = { name: 'orders', queue: 'orders', function_name: 'mailer', url: broker.url };
    assert.equal((await user.node.post('/triggers', trigger)).status, 201);
    await ok(`webhook add runs ${RECEIVER}/runs --secret-file secret`);
    await ok(`webhook add alive ${RECEIVER}/heartbeat --events heartbeat`);
    await ok(`webhook add team ${RECEIVER}/problems --events problems`);
    await user.ok('schedule', 'add', 'often', 'mailer', '--cron', '* * * * *');
    await ok(`backups setup ${access}`);
    await user.node.kill('SIGKILL');
    await broker.kill();
    await watchPort(Number(new URL(broker.url).port), 'broker');
  }
  for (const set of [contacts, source.keys, destination.keys]) set.clear();

  const https = (address: string) => [
    ...['--https', 'accept-terms', '--https-listen', address, '--api-domain', 'api.example.org'],
    ...['--acme-directory', `https://127.0.0.1:${AUTHORITY_PORT}/`],
  ];
  const health = async () => (await user.node.get('/cluster')).json.health.reasons.join('\n');
  const sendEvent = () => ok('submit mailer {}');
  const lastScheduled = async (node: DaemonProcess) =>
    (await node.get('/schedules')).json.schedules[0].last_run;

  await ok(`restore ${access} --rehearsal --data-dir ${cluster.nextDataDir}`);
  const rehearsal = await cluster.add([...ORIGINAL_FLAGS, ...https('127.0.0.2')]);
  const inBackup = await eventually('the schedules', async () => ({ run: await lastScheduled(rehearsal) }));

  await t.test('a rehearsal serves, but sends nothing, whatever its owner does about backups', async () => {
    user.node = rehearsal;
    assert.equal(await ok('invoke mailer {}'), '"refused"');
    await sendEvent();
    await ok('backups off');
    for (const command of ['promote', 'backups now', `backups setup ${access}`])
      assert.match((await user.run(...command.split(' '))).stderr, /is a rehearsal/, command);
    await sleep(1.5 * PERIOD_MS);
    assert.deepEqual(contacted(), []);
    assert.match(await health(), /is a rehearsal/);
  });

  await t.test(
    "a restore prints the original's options, and health names those that functions lack",
    async () => {
      const output = await ok(`restore ${access} --data-dir ${cluster.nextDataDir}`);
      assert.match(
        output,
        /fsched start --data-dir \S+ --function-urls 127.0.0.1:0 --allow-dial 127.0.0.1 --allow-network on\n/,
      );
      user.node = await cluster.add();
      const lacks = /--function-urls 127.0.0.1:0 \(for mailer\) and --allow-network on \(for mailer\)/;
      await eventually('the warning', async () => lacks.test(await health()));
      await user.node.kill('SIGTERM');
      await user.node.start([...ORIGINAL_FLAGS, ...https('127.0.0.3')]);
      await eventually('the master', async () => /fsched promote/.test(await health()));
      assert.doesNotMatch(await health(), /lack options/);
    },
  );

  await t.test('a copy works, but tells no monitor, also after "backups off"', async () => {
    await ok('backups off');
    await sendEvent();
    const work = ['authority', 'broker', 'destination', 'mail', 'runs', 'source'];
    await sleep(1.5 * PERIOD_MS);
    await eventually('all work', () => assert.deepEqual(contacted(), work) ?? true);
    assert.match(await health(), /tells no monitor.*fsched promote/);
  });

  await t.test('a promoted copy tells its monitors', async () => {
    await ok('promote');
    await eventually('the monitors', () => contacts.has('heartbeat') && contacts.has('problems'));
    assert.doesNotMatch(await health(), /promote/);
  });

  await t.test('the schedule runs in the copy, and not in the rehearsal', async () => {
    await eventually(
      'a run',
      async () => assert.notDeepEqual(await lastScheduled(user.node), inBackup.run) ?? true,
    );
    assert.deepEqual(await lastScheduled(rehearsal), inBackup.run);
  });
});
