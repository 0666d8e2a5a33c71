/** The functions of two tenants, and the requests and operations that the soak repeats. */
import assert from 'node:assert/strict';
import type { TestCluster } from '../../support/daemon-process.ts';
import type { FunctionUser } from '../../support/function-user.ts';
import type { RabbitMq } from '../../support/rabbitmq.ts';

const KEPT_VERSIONS = 3;
const FILES = {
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
    if (++version > KEPT_VERSIONS) await user.ok('task', 'delete', `shop@${version - KEPT_VERSIONS}`);
  };
  user.write(FILES);
  await user.ok('tenants', 'set', 'acme');
  await user.ok('deploy', 'echo.py');
  await user.ok('deploy', 'true.sh', '--name', 'program');
  await user.ok('deploy', 'hello.js', '--tenant', 'acme');
  await deploy();
  const channel = await broker.channel();
  await channel.assertQueue('jobs');
  const trigger = { name: 'jobs', queue: 'jobs', function_name: 'echo', url: broker.url };
  assert.equal((await first.post('/triggers', trigger)).status, 201);
  await user.ok('schedule', 'add', 'often', 'program', '--cron', '* * * * *');

  let count = 0;
  const post = async (path: string, body: object, tenant = 'default'): Promise<void> => {
    const headers = { 'content-type': 'application/json', 'fsched-tenant': tenant };
    const node = Math.random() < 0.5 ? first : second;
    const { status, json } = await node.request(path, {
      method: 'POST',
      headers,
      body: JSON.stringify(body),
    });
    if (status >= 300) throw new Error(`${status} ${json?.exception?.type ?? json?.code}`);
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
    deploy,
    backlog: async (): Promise<number> => (await channel.checkQueue('jobs')).messageCount,
    async restart(): Promise<void> {
      await third.kill(restarts++ % 2 === 0 ? 'SIGKILL' : 'SIGTERM');
      await third.start();
    },
  };
}
