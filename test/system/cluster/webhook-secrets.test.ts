import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { listenOnFreePort } from '../../support/local-server.ts';

const HANDLER = `import os
def handler(event):
    raise ValueError("bad key " + repr(open(os.environ["FSCHED_SECRETS_DIR"] + "/KEY").read()))
`;

test('the secret of invoke --secret does not reach a notification', async () => {
  const bodies: string[] = [];
  await using receiver = createServer(async (request, response) => {
    bodies.push(await text(request));
    response.end();
  });
  const url = `http://127.0.0.1:${await listenOnFreePort(receiver)}/`;
  await using cluster = await TestCluster.of(1, ['--allow-dial', '127.0.0.1']);
  using user = new FunctionUser(cluster.first);
  user.write({ 'pay.py': HANDLER, key: 'hunter2-x9\n' });
  await user.ok('deploy', 'pay.py');
  await user.ok('webhook', 'add', 'team', url, '--events', 'problems');
  for (let count = 0; count < 3; count++) await user.fails(1, 'invoke', 'pay', '--secret', 'KEY=key');
  const message = await eventually('the problem', () =>
    bodies.find((body) => body.includes('problem.started')),
  );
  assert.doesNotMatch(message, /hunter2/);
  assert.match(message, /left out.*fsched failed-events pay/);
});
