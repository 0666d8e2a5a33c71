/**
 * A client that repeats one request to one node over keep-alive connections. The client competes for CPU with the
 * measured nodes, so it avoids `fetch`, which would use more CPU.
 */
import { once } from 'node:events';
import { Agent, request } from 'node:http';
import type { DaemonProcess } from '../support/daemon-process.ts';

/**
 * Returns a function that sends the request and discards the response body.
 * @param status the expected response status
 */
export function submitterTo(
  stack: AsyncDisposableStack,
  node: DaemonProcess,
  path: string,
  body: unknown,
  status: number,
): () => Promise<void> {
  const agent = new Agent({ keepAlive: true });
  stack.defer(() => agent.destroy());
  const text = JSON.stringify(body);
  const headers = {
    authorization: `Bearer ${node.apiToken}`,
    'content-type': 'application/json',
    'content-length': text.length,
  };
  return async () => {
    const asked = request(node.rest + path, { method: 'POST', agent, headers });
    asked.end(text);
    const [answer] = await once(asked, 'response');
    answer.resume();
    await once(answer, 'end');
    if (answer.statusCode !== status) throw new Error(`${path} was answered with ${answer.statusCode}`);
  };
}
