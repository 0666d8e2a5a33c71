/** The daemon of one place, with the functions that all cells of that place share. */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { createSecureContext, type SecureContext } from 'node:tls';
import { Authority } from '../../../support/certificates.ts';
import { type DaemonProcess, TestCluster } from '../../../support/daemon-process.ts';
import { eventually } from '../../../support/eventually.ts';
import { type ClockSettings, ShiftedClock } from '../../../support/shifted-clock.ts';
import { TraceCollector } from '../../../support/trace-collector.ts';
import { Connection } from './connection.ts';
import { bytesOf, type Entry, nameOf, OTHER_TENANT, TENANT, type Token } from './entries.ts';
import { settled } from './patience.ts';
import { PROGRAMS, type Program, Witness } from './programs.ts';

export interface Place {
  /** With 0, a gateway runs inside the daemon. */
  readonly gateways: number;
  /** The slots on which calls run: those that the daemon grants for one call, standing loans, or either as it comes. */
  readonly slots: 'granted' | 'borrowed' | 'any';
  /** The places with TLS also export spans, so that each path runs both with and without tracing. */
  readonly hasTls: boolean;
}

/** Sums the samples of a metric that have all the labels. */
export type Metrics = (name: string, labels?: Readonly<Record<string, string>>) => number;

const MIN_TOKEN_MS = 60_000;
const PRELOADS = { any: [], granted: ['./no-loans.mjs'], borrowed: ['./eager.mjs'] };

export class Site implements AsyncDisposable {
  readonly place: Place;
  readonly witness = new Witness();
  /** Assigned by `start`. */
  node!: DaemonProcess;
  collector!: TraceCollector;
  token!: Token;
  readonly #stack = new AsyncDisposableStack();
  readonly #spare = { REST: [] as Connection[], URL: [] as Connection[], admin: [] as Connection[] };
  #secureContext: SecureContext | null = null;
  #files = '';
  #clock!: ShiftedClock;

  constructor(place: Place) {
    this.place = place;
  }

  async start(): Promise<this> {
    const cluster = this.#stack.use(await TestCluster.create());
    this.#files = cluster.nextDataDir;
    writeFileSync(`${this.#files}.json`, JSON.stringify({ rateLimit: 100_000 }));
    const flags = [
      '--function-urls',
      '127.0.0.1:0',
      '--allow-network',
      '--share-with',
      '*',
      '--config',
      `${this.#files}.json`,
    ];
    flags.push('--gateways', String(this.place.gateways));
    if (this.place.hasTls) {
      const authority = this.#stack.use(new Authority());
      const { certFile, keyFile } = authority.issue();
      this.#secureContext = createSecureContext({ ca: authority.ca });
      this.collector = this.#stack.use(await TraceCollector.start());
      flags.push('--tls-cert', certFile, '--tls-key', keyFile, '--otlp-endpoint', this.collector.url);
    }
    const modules = PRELOADS[this.place.slots].map((file) => import.meta.resolve(file));
    this.#clock = new ShiftedClock(`${this.#files}.clock`);
    this.node = await cluster.add(flags, undefined, this.#clock.command(...modules));
    await this.#untilReady();
    const witnessPort = await this.#stack.use(this.witness).listen();
    for (const tenant of [TENANT, OTHER_TENANT]) await this.#deploy(tenant, witnessPort);
    this.token = await this.newToken();
    return this;
  }

  /** A daemon listens before it is elected. */
  async #untilReady(): Promise<void> {
    await eventually('a master', async () => (await this.api('GET', '/healthz')).role === 'master');
  }

  async #deploy(tenant: string, witnessPort: number): Promise<void> {
    const api: Site['api'] = (method, url, content) => this.api(method, url, content, tenant);
    await api('PUT', `/tenants/${tenant}`, {});
    for (const [program, { source, settings }] of Object.entries(PROGRAMS)) {
      const { sha256 } = await api('POST', '/files', source);
      const common = {
        sha256,
        file_name: 'index.js',
        url: 'token',
        network: true,
        verify: false,
        ...settings,
      };
      const deploy = (name: string, mark: string, scaling: object): Promise<unknown> => {
        const environment = {
          MARK: tenant === TENANT ? mark : `${tenant} ${mark}`,
          WITNESS: String(witnessPort),
        };
        return api('POST', '/functions', {
          ...common,
          name,
          environment,
          time_limit_seconds: 600,
          ...scaling,
        });
      };
      for (const mark of ['1', '2']) await deploy(program, mark, { concurrency: 32 });
      await deploy(`${program}-solo`, '1', { concurrency: 1, max_instances: 1 });
      await api('PUT', `/functions/${program}/aliases/live`, { version: 2 });
    }
    const routes = (['main', 'alias', 'solo'] as const).map((variant) => ({
      method: 'POST',
      path: `/${variant}/{rest+}`,
      function_name: nameOf('handler', variant),
    }));
    await api('PUT', '/routes/api', { routes });
  }

  connect(listener: Entry['listener']): Promise<Connection> {
    const address = listener === 'REST' ? this.node.rest : this.node.functionUrls;
    return Connection.open(Number(address?.split(':').at(-1)), this.#secureContext);
  }

  /** Lends a connection that is kept alive between uses. */
  async withSpare<T>(pool: Entry['listener'] | 'admin', use: (spare: Connection) => Promise<T>): Promise<T> {
    let spare = this.#spare[pool].pop();
    if (!spare?.isUsable) spare = await this.connect(pool === 'admin' ? 'REST' : pool);
    const result = await use(spare);
    this.#spare[pool].push(spare);
    return result;
  }

  closeSpares(): void {
    for (const pool of Object.values(this.#spare)) for (const spare of pool.splice(0)) spare.destroy();
  }

  /** Sends a request that must succeed, with the node's own token. A string is sent as a file. */
  // biome-ignore lint/suspicious/noExplicitAny: a test reads whatever JSON it expects
  async api(method: string, url: string, content?: object | string, tenant = TENANT): Promise<any> {
    const isFile = typeof content === 'string';
    const headers = {
      host: 'localhost',
      authorization: `Bearer ${this.node.apiToken}`,
      ...(/^\/(files|functions|routes)/.test(url) && { 'fsched-tenant': tenant }),
      'content-type': isFile ? 'application/octet-stream' : 'application/json',
    };
    const body = isFile ? content : (JSON.stringify(content) ?? '');
    const response = await this.withSpare('admin', async (connection) => {
      connection.write(bytesOf({ method, url, headers, body }));
      return connection.readBody((await connection.readHead()) ?? assert.fail(`no response to ${url}`));
    });
    assert.ok(response.status < 300, `${method} ${url}: ${response.status} ${response.body}`);
    return url === '/metrics' ? String(response.body) : JSON.parse(String(response.body));
  }

  async metrics(): Promise<Metrics> {
    const lines: string[] = (await this.api('GET', '/metrics')).split('\n');
    return (name, labels = {}) =>
      lines
        .filter((line) => line.startsWith(`${name}{`) || line.startsWith(`${name} `))
        .filter((line) => Object.entries(labels).every(([key, value]) => line.includes(`${key}="${value}"`)))
        .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
  }

  setAlias(program: Program, change: object): Promise<unknown> {
    return this.api('PUT', `/functions/${program}/aliases/live`, change);
  }

  newToken(properties: object = {}): Promise<Token> {
    return this.api('POST', '/tokens', { kind: 'api', tenant: TENANT, aws: true, ...properties });
  }

  async newExpiringToken(leftMs: number): Promise<Token & { readonly expires_at: string }> {
    // A token lasts at least a minute, so one that must expire sooner is created in the past.
    await this.setClocks({ aheadMs: Math.min(0, leftMs - MIN_TOKEN_MS) });
    const token = await this.newToken({ ttl_seconds: MIN_TOKEN_MS / 1000 }).finally(() => this.setClocks({}));
    return token as Token & { readonly expires_at: string };
  }

  setClocks(settings: ClockSettings): Promise<void> {
    return this.#clock.set(this.node, settings);
  }

  async setRateLimit(rateLimit: number): Promise<void> {
    const from = this.node.logs.length;
    writeFileSync(`${this.#files}.json`, JSON.stringify({ rateLimit }));
    process.kill(this.node.pid, 'SIGHUP');
    assert.ok(await settled(() => this.node.logs.includes(`"rateLimit":${rateLimit}}`, from), Boolean));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.closeSpares();
    await this.#stack.disposeAsync();
  }
}
