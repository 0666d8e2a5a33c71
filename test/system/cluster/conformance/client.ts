/** A caller of one entry, on one connection. */
import assert from 'node:assert/strict';
import type { Connection, Head, Response } from './connection.ts';
import { bytesOf, type Entry, inTenant, TENANT, type Token, withCredentials } from './entries.ts';
import type { Order, Report, Variant } from './programs.ts';

export interface CallOptions extends Order {
  readonly variant?: Variant;
  readonly tenant?: string;
  /** Null sends no credentials. */
  readonly token?: Token | null;
  readonly headers?: Readonly<Record<string, string>>;
  /** The length to which the body is padded with spaces. */
  readonly bodyBytes?: number;
}

export interface Result extends Response {
  /** Null if the call was refused or has failed. */
  readonly report: Report | null;
  readonly requestId: string | undefined;
}

export class Client {
  readonly entry: Entry;
  readonly connection: Connection;
  readonly #defaults: CallOptions;

  constructor(entry: Entry, connection: Connection, defaults: CallOptions) {
    this.entry = entry;
    this.connection = connection;
    this.#defaults = defaults;
  }

  bytesOf(options: CallOptions): string {
    const {
      variant = 'main',
      tenant = TENANT,
      token = null,
      headers,
      bodyBytes = 0,
      ...order
    } = { ...this.#defaults, ...options };
    const plain = this.entry.request(variant, order);
    const request = {
      ...plain,
      headers: { ...inTenant(plain.headers, tenant), ...headers },
      body: plain.body.padEnd(bodyBytes),
    };
    return bytesOf(withCredentials(this.entry, request, token));
  }

  send(options: CallOptions): void {
    this.connection.write(this.bytesOf(options));
  }

  /** Reads the next response, or the rest of the response that began with `head`. */
  async read(head?: Head): Promise<Result> {
    const begun =
      head ?? (await this.connection.readHead()) ?? assert.fail('the connection closed without a response');
    const response = await this.connection.readBody(begun);
    const output = response.isComplete && response.status <= 200 ? this.entry.output(response) : null;
    const requestId = response.headers[this.entry.requestIdHeader];
    return { ...response, requestId, report: output && JSON.parse(String(output)) };
  }

  call(options: CallOptions): Promise<Result> {
    this.send(options);
    return this.read();
  }

  /** Makes a call that must succeed. */
  async ok(options: CallOptions): Promise<Result & { readonly report: Report }> {
    return succeeded(await this.call(options), options.tag);
  }

  /** Starts an endless response, and returns its head once the function's first bytes have arrived. */
  async flow(options: CallOptions & { readonly tag: string }): Promise<Head> {
    this.send({ ...options, action: 'flow' });
    const head =
      (await this.connection.readHead()) ?? assert.fail('the connection closed without a response');
    if (head.status <= 200) assert.ok(await this.connection.sees(options.tag));
    return head;
  }
}

export function succeeded(result: Result, tag: string | undefined): Result & { readonly report: Report } {
  const { report, status, body } = result;
  assert.ok(report, `the call has failed: ${status} ${body}`);
  assert.equal(report.tag, tag);
  return { ...result, report };
}
