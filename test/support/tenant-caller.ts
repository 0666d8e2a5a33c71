/** Calls a real daemon through REST and the CLI with one identity. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { BUNDLE, type DaemonProcess, type Reply } from './daemon-process.ts';

interface Identity {
  /**
   * The API token to send.
   * @default the operator's token
   */
  readonly token?: string;
  /** Sent as the Fsched-Tenant header. */
  readonly actsFor?: string;
}

export class TenantCaller {
  readonly headers: Readonly<Record<string, string>>;
  readonly environment: NodeJS.ProcessEnv;
  readonly #node: DaemonProcess;

  constructor(node: DaemonProcess, { token = node.apiToken, actsFor }: Identity = {}) {
    this.#node = node;
    this.headers = { authorization: `Bearer ${token}`, ...(actsFor && { 'fsched-tenant': actsFor }) };
    this.environment = {
      HOME: node.dataDir,
      FSCHED_API: node.rest,
      FSCHED_API_TOKEN: token,
      FSCHED_TENANT: actsFor,
    };
  }

  request(method: string, path: string, body?: object, headers: Record<string, string> = {}): Promise<Reply> {
    return this.#node.request(path, {
      method,
      headers: { ...this.headers, ...(body && { 'content-type': 'application/json' }), ...headers },
      ...(body && { body: JSON.stringify(body) }),
    });
  }

  /** Returns the body of a request that must succeed. */
  async ok(...request: Parameters<TenantCaller['request']>): Promise<Reply['json']> {
    const { status, json } = await this.request(...request);
    assert.ok(status < 300, `${request[0]} ${request[1]}: ${JSON.stringify(json)}`);
    return json;
  }

  /** Uploads a shell script and returns the task id. */
  async upload(name: string, script: string): Promise<string> {
    const body = new FormData();
    body.set('name', name);
    body.set('file', new Blob([script]), 'script.sh');
    const { status, json } = await this.#node.request('/controller/task/new', {
      method: 'POST',
      headers: this.headers,
      body,
    });
    assert.equal(status, 200, JSON.stringify(json));
    return json.task_id;
  }

  /** Returns standard output. Rejects with `code` and `stderr` unless the command exits with 0. */
  async cli(...args: readonly string[]): Promise<string> {
    const { stdout } = await promisify(execFile)(process.execPath, [BUNDLE, ...args], {
      env: this.environment,
    });
    return stdout;
  }

  async cliJson(...args: readonly string[]): Promise<Reply['json']> {
    return JSON.parse(await this.cli(...args, '--json'));
  }
}
