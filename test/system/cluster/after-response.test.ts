/** Work that a web server does after its response, on real daemons. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FakeNode } from '../../support/fake-node.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { requestUrl } from '../../support/lambda/url-request.ts';

const SERVER = `require('node:http').createServer(async (request, response) => {
  const { mail, cpuMs = 0 } = await require('node:stream/consumers').json(request);
  response.end('{}');
  if (mail) setTimeout(() => {
    for (const from = process.cpuUsage(); process.cpuUsage(from).user < cpuMs * 1000; ) Array(1e5).fill(0);
    fetch(process.env.SINK + '/' + mail);
  }, 2500);
}).listen(process.env.PORT, '127.0.0.1');`;

describe('a server finishes its work without another request', { concurrency: true }, () => {
  for (const gateways of ['0', '1'])
    test(`with ${gateways} gateways`, async () => {
      await using sink = await FakeNode.start({});
      await using cluster = await TestCluster.of(1, [
        '--allow-network',
        '--share-with',
        '*',
        '--function-urls',
        '127.0.0.1:0',
        '--gateways',
        gateways,
      ]);
      using user = new FunctionUser(cluster.first);
      user.write({ 'shop/server.js': SERVER, 'shop/Procfile': 'web: node server.js' });
      const flags = ['--url', 'public', '--network', '--env', `SINK=${sink.url}`];
      const { function_url: url } = await user.json('deploy', 'shop', ...flags);
      const arrival = (mail: string) =>
        eventually(mail, () => sink.seen.some(({ request }) => request === `GET /${mail}`));
      for (let count = 0; count < 20; count++) assert.equal((await requestUrl(url, {}, '{}')).status, 200);
      await requestUrl(url, {}, '{"mail": "request"}');
      await arrival('request');
      await user.ok('invoke', 'shop', '{"mail": "run"}', '--durable');
      await arrival('run');
      await user.ok('tenants', 'set', 'acme');
      await user.ok('deploy', 'shop', ...flags, '--tenant', 'acme');
      await user.ok('invoke', 'shop', '{"mail": "event", "cpuMs": 1000}', '--tenant', 'acme');
      await arrival('event');
      await eventually('the charge', async () => {
        const { tenants } = await user.json('tenants');
        return tenants.find(({ name }: { name: string }) => name === 'acme').way_seconds >= 0.9;
      });
    });
});
