/**
 * Sends calls with `node:http`, on connections that stay open. `fetch` costs several times as much CPU per call, which
 * would count as latency when a hundred timers fire at once.
 */
import { Agent, request } from 'node:http';
import type { DaemonProcess } from '../../support/daemon-process.ts';
import { GIVE_UP_MS, type Outcome, type Send } from './calls.ts';

export class TraceClient implements Disposable {
  /** How often each error response was seen, without the function's name. */
  readonly errors = new Map<string, number>();
  /** With a timeout, the agent closes an idle connection before the node does, as the node's headers ask. */
  readonly #agent = new Agent({ keepAlive: true, maxFreeSockets: 1024, timeout: GIVE_UP_MS });

  readonly send: Send = async (node, { name, event }, dueMs): Promise<Outcome> => {
    const { status, timing, text } = await this.#post(node, name, event).catch((error: unknown) => ({
      status: 0,
      timing: '',
      text: String(error),
    }));
    const latencyMs = performance.now() - dueMs;
    if (status !== 200) {
      const error = `${status} ${text.replaceAll(name, 'NAME').slice(0, 300)}`;
      this.errors.set(error, (this.errors.get(error) ?? 0) + 1);
    }
    const value = status === 200 ? JSON.parse(text) : {};
    return { status, latencyMs, isCold: timing.includes('cold-start'), cache: null, value };
  };

  #post(node: DaemonProcess, name: string, event: { readonly wait_ms?: number }) {
    return new Promise<{ status: number; timing: string; text: string }>((resolve, reject) => {
      const headers = { authorization: `Bearer ${node.apiToken}`, 'content-type': 'application/json' };
      const timeout = GIVE_UP_MS + (event.wait_ms ?? 0);
      const options = { method: 'POST', agent: this.#agent, headers, timeout };
      const sent = request(`${node.rest}/functions/${name}/invoke`, options, (response) => {
        const status = response.statusCode ?? 0;
        const timing = String(response.headers['server-timing']);
        let text = '';
        response.setEncoding('utf8').on('data', (chunk: string) => {
          text += chunk;
        });
        response.on('error', reject).on('end', () => resolve({ status, timing, text }));
      });
      sent.on('error', reject).on('timeout', () => sent.destroy(new Error('no response in time')));
      sent.end(JSON.stringify(event));
    });
  }

  [Symbol.dispose](): void {
    this.#agent.destroy();
  }
}
