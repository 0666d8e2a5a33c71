import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

export interface Seen {
  readonly request: string;
  readonly headers: IncomingMessage['headers'];
  readonly body: string;
}

/**
 * A fake node that looks up responses by `METHOD /path`, ignoring the query. Other requests get 404. It records every
 * request.
 */
export class FakeNode implements AsyncDisposable {
  readonly seen: Seen[] = [];
  readonly #answers: Readonly<Record<string, FakeAnswer>>;
  readonly #server: Server;

  private constructor(answers: Readonly<Record<string, FakeAnswer>>) {
    this.#answers = { 'GET /whoami': [200, { tenant: null }], ...answers };
    this.#server = createServer((request, response) => void this.#answer(request, response));
  }
  static async start(answers: Readonly<Record<string, FakeAnswer>>): Promise<FakeNode> {
    const node = new FakeNode(answers);
    await new Promise<void>((resolve) => node.#server.listen(0, '127.0.0.1', resolve));
    return node;
  }
  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }
  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await text(request);
    const path = request.url?.split('?')[0];
    this.seen.push({ request: `${request.method} ${request.url}`, headers: request.headers, body });
    const answer = this.#answers[`${request.method} ${path}`] ?? [
      404,
      { message: `there is nothing at ${request.method} ${path}`, code: 'NOT_FOUND' },
    ];
    if (answer === 'silence') return;
    const [status, content] = typeof answer === 'function' ? answer() : answer;
    response.writeHead(status).end(typeof content === 'string' ? content : JSON.stringify(content));
  }
  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}

/** The body of `GET /runs/{run_id}/output` for a run that printed `output`. */
export const framed = (output: string): string =>
  [
    { type: 'data', attempt: 1, offset: 0, base64: Buffer.from(output).toString('base64') },
    { type: 'end', truncated: false },
  ]
    .map((frame) => `${JSON.stringify(frame)}\n`)
    .join('');

type Answered = readonly [status: number, content: unknown];
export type FakeAnswer = Answered | (() => Answered) | 'silence';
