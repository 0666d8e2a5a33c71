/**
 * What feature level 10 stores: a Fetch handler, a wildcard in network rules, and the encrypted address of a chat
 * webhook. They are part of the fixture of production.ts if its release has that level.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { eventually } from '../../support/eventually.ts';
import type { FunctionUser } from '../../support/function-user.ts';

/** The node that is recorded may not connect to it, so the webhook's first message is still to be sent. */
const CHAT_PORT = 2586;
const TOPIC = '/secret-topic';
const RULE = '*.example.org:443';
const FILES = {
  'edge.ts':
    'export default { fetch: (request: Request, env) => Response.json([request.method, env.WORD]) };\n',
};

export async function deployLevel10(user: FunctionUser): Promise<void> {
  const ok = (line: string) => user.ok(...line.split(' '));
  user.write(FILES);
  await ok(`tenants set cdn --network ${RULE}`);
  await ok('deploy edge.ts --tenant cdn --env WORD=größe');
  await ok(`webhook add chat http://127.0.0.1:${CHAT_PORT}${TOPIC} --events problems --format ntfy`);
}

export async function assertLevel10(user: FunctionUser): Promise<void> {
  const result = await user.ok('invoke', 'edge', '{}', '--tenant', 'cdn');
  assert.deepEqual(JSON.parse(result), ['POST', 'größe']);
}

/** A restored cluster sends no message. */
export async function assertChatIsTold(): Promise<void> {
  const paths: unknown[] = [];
  await using chat = createServer((request, response) => {
    paths.push(request.url);
    response.setHeader('connection', 'close').end();
  });
  await once(chat.listen(CHAT_PORT, '127.0.0.1'), 'listening');
  await eventually("the webhook's first message", () => paths.includes(TOPIC));
}
