/** The functions of two tenants, and the requests and operations that the soak repeats. */

import assert from 'node:assert/strict';
import type { TestCluster } from '../../support/daemon-process.ts';
import type { FunctionUser } from '../../support/function-user.ts';
import { LEDGER_FILES } from '../../support/ledger-app.ts';
import type { RabbitMq } from '../../support/rabbitmq.ts';

const KEPT_VERSIONS = 3;
const LARGE_TEXT = 'größe '.repeat(500_000);
const FILES = {
  ...LEDGER_FILES,
  'large.js': 'exports.handler = async (event) => event;',
  'echo.py': 'def handler(event):\n    print(event)\n    return 1 / event["n"]\n',
  'hello.js': 'exports.handler = async (event) => (console.log(event), event);',
  'true.sh': 'true\n',
  'shop/Procfile': 'web: node server.js\nworker: node worker.js\nflaky: sleep 20; exit 1\nrelease: true',
  'shop/worker.js': 'setInterval(() => console.log("working"), 200);',
  'shop/server.js':
    'require("node:http").createServer((_, response) => response.end("{}")).listen(process.env.PORT, "127.0.0.1");',
};

export async function prepareTraffic(cluster: TestCluster, user: FunctionUser, broker: RabbitMq) {
  const [first, second, third] = cluster.nodes;
  assert.ok(first && second && third);
  let version = 0;
  const deploy = async (): Promise<void> => {
    user.write({ 'shop/version': String(performance.now()) });
    await user.ok('deploy', 'shop', '--scale', 'worker=3,flaky=1', '--always-on', '--health-path', '/');
    await user.ok('deploy', 'ledger', '--volume', 'ledger:data', '--env', `V=${version}`);
    if (++version <= KEPT_VERSIONS) return;
    for (const name of ['shop', 'ledger'])
      await user.ok('task', 'delete', `${name}@${version - KEPT_VERSIONS}`);
  };
  user.write(FILES);
  await user.ok('tenants', 'set', 'acme');
  await user.ok('deploy', 'echo.py');
  await user.ok('deploy', 'true.sh', '--name', 'program');
  await user.ok('deploy', 'hello.js', '--tenant', 'acme');
  await user.ok('deploy', 'large.js', '--tenant', 'acme');
  // An empty archive puts the volume on a node whose leaks add up.
  user.write({ 'ledger.tar': '\0'.repeat(10_240) });
  await user.ok('volume', 'import', 'ledger', 'ledger.tar', '--node', first.name, '--size', '64M');
  await deploy();
  const channel = await broker.channel();
  await channel.assertQueue('jobs');
  const trigger = { name: 'jobs', queue: 'jobs', function_name: 'echo', url: broker.url };
  assert.equal((await first.post('/triggers', trigger)).status, 201);
  await user.ok('schedule', 'add', 'often', 'program', '--cron', '* * * * *');

  let count = 0;
  const post = async (path: string, body: object, tenant = 'default') => {
    const headers = { 'content-type': 'application/json', 'fsched-tenant': tenant };
    const node = Math.random() < 0.5 ? first : second;
    const { status, json } = await node.request(path, {
      method: 'POST',
      headers,
      body: JSON.stringify(body),
    });
    if (status >= 300) throw new Error(`${status} ${json?.exception?.type ?? json?.code}`);
    return json;
  };
  let restarts = 0;
  return {
    requests: {
      'Python call': () => post('/functions/echo/invoke', { n: 1 }),
      'Node call': () => post('/functions/hello/invoke', { n: 1 }, 'acme'),
      'server call': () => post('/functions/shop/invoke', {}),
      'program run': () => post('/submit', { function_name: 'program' }),
      // One message in ten makes its handler fail.
      message: async () => channel.sendToQueue('jobs', Buffer.from(JSON.stringify({ n: count++ % 10 }))),
    },
    heavyRequests: {
      'row in a volume': () => post('/functions/ledger/invoke', { note: 'call' }),
      async 'call with 4 MB'(): Promise<void> {
        const { text } = await post('/functions/large/invoke', { text: LARGE_TEXT }, 'acme');
        assert.ok(text === LARGE_TEXT, 'the result differs from the event');
      },
    },
    exportVolume: () => user.ok('volume', 'export', 'ledger', `ledger-${version}.tar`),
    countRows: async (): Promise<[note: string, count: number][]> =>
      (await post('/functions/ledger/invoke', { sql: 'select note, count(*) from rows group by note' })).rows,
    deploy,
    backlog: async (): Promise<number> => (await channel.checkQueue('jobs')).messageCount,
    async restart(): Promise<void> {
      await third.kill(restarts++ % 2 === 0 ? 'SIGKILL' : 'SIGTERM');
      await third.start();
    },
  };
}
