/** Runs the bundled program against a fake node. */
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { BUNDLE } from '../../support/daemon-process.ts';

/** The only package that is not in the bundle. */
const UNBUNDLED = 'node_modules/classic-level';

/**
 * The program that `npm test` has built, run with an empty home directory. The program is copied away from this
 * clone's node_modules, so a module that the bundle lacks is missing here just as it is for users.
 */
export class Bundle implements Disposable {
  readonly program: string;
  readonly #folder = mkdtempSync(join(tmpdir(), 'fsched-home-'));

  constructor() {
    const [dist, installed] = [dirname(BUNDLE), join(this.#folder, 'installed')];
    cpSync(dist, join(installed, 'dist'), { recursive: true });
    mkdirSync(join(installed, 'node_modules'));
    symlinkSync(join(dirname(dist), UNBUNDLED), join(installed, UNBUNDLED));
    this.program = join(installed, 'dist/fsched.js');
  }

  run(args: readonly string[], environment: Readonly<Record<string, string>> = {}): Promise<Ended> {
    return new Promise((resolve) => {
      // The shell's FSCHED_* variables must not reach the program.
      const env = { PATH: process.env.PATH, HOME: this.#folder, ...environment };
      execFile(process.execPath, [this.program, ...args], { env }, (error, stdout, stderr) => {
        resolve({ exitCode: error === null ? 0 : Number(error.code), stdout, stderr });
      });
    });
  }
  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true });
  }
}

export interface Ended {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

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
type Answered = readonly [status: number, content: unknown];
export type FakeAnswer = Answered | (() => Answered) | 'silence';
