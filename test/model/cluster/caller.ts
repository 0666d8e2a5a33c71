/** An HTTP client of one simulated node, with one identity. */
import assert from 'node:assert/strict';
import { type IncomingHttpHeaders, type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { orNull } from '../../../node/base/lib/or-null.ts';
import type { Timeline } from './ports/timeline.ts';
import type { MemorySocket } from './runtime/sockets.ts';

export const API_PORT = 8200;
export const URL_PORT = 8400;
export const RAW = { 'content-type': 'application/octet-stream' };

export interface Reply {
  /** 0 if the connection failed. */
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
  // biome-ignore lint/suspicious/noExplicitAny: a test reads whatever JSON it expects
  readonly json: any;
}

export interface Identity {
  /** Null sends none. @default the node's own token */
  readonly token?: string | null;
  /** Sent as the Fsched-Tenant header. */
  readonly actsFor?: string | undefined;
  /** After this long, the client disconnects. @default it waits */
  readonly patienceMs?: number | undefined;
}

export interface Target {
  readonly address: string;
  readonly apiToken: string;
  readonly time: Timeline;
  connect(port: number): MemorySocket;
}

type Headers = Readonly<Record<string, string>>;
/** An object is sent as JSON. */
export type Body = object | string | undefined;

/** Returns the body and the headers of an upload. */
export function formOf(fields: Headers, file: { name: string; content: string }): [string, Headers] {
  const part = (name: string, value: string) =>
    `--part\r\nContent-Disposition: form-data; ${name}\r\n\r\n${value}\r\n`;
  const parts = Object.entries(fields).map(([name, value]) => part(`name="${name}"`, value));
  const body = `${parts.join('')}${part(`name="file"; filename="${file.name}"`, file.content)}--part--\r\n`;
  return [body, { 'content-type': 'multipart/form-data; boundary=part' }];
}

export class Caller {
  readonly #node: Target;
  readonly #identity: Identity;

  constructor(node: Target, identity: Identity = {}) {
    this.#node = node;
    this.#identity = identity;
  }

  /**
   * Resolves with the head of the response. Its body arrives while time passes.
   * @param target a path of the API, or the URL of a function
   */
  open(method: string, target: string, body?: Body, more: Headers = {}): Promise<IncomingMessage> {
    const { address, apiToken, time } = this.#node;
    const url = URL.parse(target);
    const { token = url ? null : apiToken, actsFor, patienceMs } = this.#identity;
    const content = typeof body === 'object' && !Buffer.isBuffer(body) ? JSON.stringify(body) : body;
    const headers = {
      host: url?.host ?? `${address}:${API_PORT}`,
      ...(token !== null && { authorization: `Bearer ${token}` }),
      ...(actsFor && { 'fsched-tenant': actsFor }),
      ...(content !== undefined && {
        'content-type': 'application/json',
        'content-length': Buffer.byteLength(content),
      }),
      ...more,
    };
    const socket = this.#node.connect(url ? URL_PORT : API_PORT);
    const createConnection = () => socket;
    if (patienceMs !== undefined) time.after(patienceMs, () => socket.resetAndDestroy());
    const path = url ? url.pathname + url.search : target;
    const response = new Promise<IncomingMessage>((resolve, reject) =>
      request({ method, path, headers, createConnection }, resolve).on('error', reject).end(content),
    );
    return time.during(`${method} ${target}`, response);
  }

  async request(...words: Parameters<Caller['open']>): Promise<Reply> {
    try {
      const response = await this.open(...words);
      const body = await this.#node.time.during(`the body of ${words[1]}`, text(response));
      const { statusCode: status = 0, headers } = response;
      return { status, headers, text: body, json: orNull(() => JSON.parse(body)) };
    } catch (error) {
      if (Object(error).code !== 'ECONNRESET') throw error;
      return { status: 0, headers: {}, text: '', json: null };
    }
  }

  /** Returns the body of a request that must succeed. */
  async ok(...words: Parameters<Caller['open']>): Promise<Reply['json']> {
    const { status, text, json } = await this.request(...words);
    assert.ok(status >= 200 && status < 300, `${words[0]} ${words[1]}: ${status} ${text}`);
    return json;
  }

  /** Uploads a program for `ports/process.ts`, and returns the task's id. */
  async upload(name: string, content: string, fields: Headers = {}): Promise<string> {
    const form = formOf({ name, ...fields }, { name: 'main.js', content });
    return (await this.ok('POST', '/controller/task/new', ...form)).task_id;
  }

  /** Deploys a handler for `ports/process.ts`. `settings` are those of `POST /functions`. */
  async deploy(name: string, content: string, settings: object = {}): Promise<Reply['json']> {
    const { sha256 } = await this.ok('POST', '/files', content, RAW);
    return this.ok('POST', '/functions', { name, sha256, file_name: 'main.js', ...settings });
  }
}
