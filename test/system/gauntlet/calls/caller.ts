/** Sends direct calls, each with its own id, and records their outcomes. No call is ever repeated. */
import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import type { DaemonProcess } from '../../../support/daemon-process.ts';
import type { Call } from './analysis.ts';

export const URL_PORT = 8400;
export const CALLS_PER_SECOND = 2;
/** This is longer than a node queues a call. */
const PATIENCE_MS = 45_000;

export interface Client {
  /** The function. */
  readonly name: string;
  /** @default the function's name */
  readonly label?: string;
  /** Whether it calls the public URL. Otherwise it calls REST with a token. */
  readonly isPublic?: boolean;
  /** Fields that are added to each event. */
  readonly event?: object;
  /** The time after which it disconnects. */
  readonly patienceMs?: number;
}

export class Caller implements Disposable {
  /** The calls that have ended. */
  readonly calls: Call[] = [];
  readonly #agent = new Agent({ keepAlive: true });
  readonly #open = new Set<Promise<Call>>();
  readonly #timers: NodeJS.Timeout[] = [];
  #ids = 0;

  call(node: DaemonProcess, client: Client): Promise<Call> {
    const id = String(++this.#ids);
    const sent = { id, name: client.name, client: client.label ?? client.name, sentAtMs: performance.now() };
    const open = this.#send(node, client, id).then((outcome) => {
      const call = { ...sent, ...outcome, endedAtMs: performance.now() };
      this.calls.push(call);
      this.#open.delete(open);
      return call;
    });
    this.#open.add(open);
    return open;
  }

  /** Starts clients that call at a fixed rate, whether or not earlier calls have ended. They take turns evenly. */
  start(node: DaemonProcess, clients: readonly Client[]): void {
    const fromMs = performance.now();
    const gapMs = 1000 / CALLS_PER_SECOND / clients.length;
    let turn = 0;
    // A late timer sends every call that is due, so that a busy machine does not lower the rate.
    const sendDue = (): void => {
      while (turn * gapMs <= performance.now() - fromMs) {
        const client = clients[turn++ % clients.length];
        if (client !== undefined) void this.call(node, client);
      }
    };
    this.#timers.push(setInterval(sendDue, gapMs));
  }

  /** Stops all clients, and waits for their calls. */
  async finish(): Promise<void> {
    for (const timer of this.#timers) clearInterval(timer);
    await Promise.all(this.#open);
  }

  [Symbol.dispose](): void {
    void this.finish();
    this.#agent.destroy();
  }

  async #send(node: DaemonProcess, client: Client, id: string): Promise<Pick<Call, 'status' | 'body'>> {
    const { name, isPublic, event, patienceMs = PATIENCE_MS } = client;
    const { hostname, port } = new URL(node.rest);
    const target = isPublic
      ? { port: URL_PORT, path: '/', headers: { host: `${name}.localhost` } }
      : { port, path: `/functions/${name}/invoke`, headers: { authorization: `Bearer ${node.apiToken}` } };
    const headers = { ...target.headers, 'content-type': 'application/json' };
    const signal = AbortSignal.timeout(patienceMs);
    const sent = request({ ...target, hostname, headers, signal, method: 'POST', agent: this.#agent });
    try {
      // An error after the response has begun also fails the reading of the body.
      sent.on('error', () => undefined).end(JSON.stringify({ ...event, id }));
      const [response] = (await once(sent, 'response')) as [IncomingMessage];
      return { status: response.statusCode ?? null, body: await text(response) };
    } catch (error) {
      if (signal.aborted) return { status: null, body: `no response in ${patienceMs / 1000} s` };
      return { status: null, body: `${error}, on a ${sent.reusedSocket ? 'reused' : 'new'} connection` };
    }
  }
}
