/** The daemons behind the rows of `warm`. Each starts when a row first needs it, and rows share it. */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { Authority } from '../../support/certificates.ts';
import { AS_SHIPPED, type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { listenOnFreePort } from '../../support/local-server.ts';
import type { System } from './compare.ts';
import { deploy, endpointOf, SERVER } from './systems.ts';

/**
 * The default rate limit is 20,000 calls a second per token. The benchmark raises the limit instead of turning it off,
 * so that the cost of counting calls is still measured.
 */
export const FLAGS = [...AS_SHIPPED, '--rate-limit', '1000', '--function-urls', '127.0.0.1:0'];

type Kind = 'usual' | 'no gateways' | 'emulated cache' | 'tracing' | 'TLS' | 'two nodes';

export class Setup {
  readonly user: FunctionUser;
  readonly #node: DaemonProcess;
  readonly #common: Pick<System, 'daemons' | 'ca'>;
  readonly #trust: readonly string[];
  readonly #deployed = new Set<string>();

  /** @param nodes the first one gets the calls */
  constructor(nodes: readonly DaemonProcess[], user: FunctionUser, authority?: Authority) {
    this.user = user;
    this.#node = nodes[0] ?? assert.fail();
    this.#common = { daemons: nodes.map(({ pid }) => pid), ...(authority && { ca: authority.ca }) };
    this.#trust = authority ? ['--ca-file', authority.caFile] : [];
  }

  /** Deploys the file once, and returns its `invoke` endpoint. */
  async invoke(name: string, file: string, ...flags: string[]): Promise<System> {
    this.user.write({ 'server.mjs': SERVER });
    if (!this.#deployed.has(name)) await deploy(this.user, file, '--name', name, ...flags, ...this.#trust);
    this.#deployed.add(name);
    return { ...endpointOf(this.#node, name), ...this.#common };
  }

  /** Deploys the file once, and returns its function URL. */
  async url(name: string, file: string, ...flags: string[]): Promise<System> {
    const system = await this.invoke(name, file, '--url', 'token', ...flags);
    const { protocol, host, port } = new URL(this.#node.functionUrls?.replace('*', name) ?? assert.fail());
    return { ...system, url: `${protocol}//127.0.0.1:${port}/`, host };
  }
}

export class Setups {
  readonly #stack: AsyncDisposableStack;
  readonly #bundle: string | undefined;
  readonly #started = new Map<Kind, Setup>();

  /** @param bundle the build to run, if it is not this checkout's */
  constructor(stack: AsyncDisposableStack, bundle?: string) {
    this.#stack = stack;
    this.#bundle = bundle;
  }

  async of(kind: Kind): Promise<Setup> {
    const setup = this.#started.get(kind) ?? (await this.#start(kind));
    this.#started.set(kind, setup);
    return setup;
  }

  async #start(kind: Kind): Promise<Setup> {
    const authority = kind === 'TLS' ? this.#stack.use(new Authority()) : undefined;
    const pair = authority?.issue({ names: 'IP:127.0.0.1,DNS:web.localhost' });
    const flags = [
      ...FLAGS,
      ...(kind === 'no gateways' ? ['--gateways', '0'] : []),
      ...(kind === 'emulated cache' ? ['--llc', 'emulated'] : []),
      ...(kind === 'tracing' ? ['--otlp-endpoint', await this.#startSink()] : []),
      ...(pair ? ['--tls-cert', pair.certFile, '--tls-key', pair.keyFile] : []),
    ];
    const cluster = this.#stack.use(await TestCluster.create(flags, this.#bundle));
    const nodes = [await cluster.add()];
    const user = this.#stack.use(new FunctionUser(cluster.first));
    if (kind === 'two nodes') {
      // A drained node runs no instances, so it sends every call to the other node.
      const entry = await cluster.join();
      await cluster.untilVoters(1);
      await user.ok('drain', entry.name);
      nodes.unshift(entry);
    }
    return new Setup(nodes, user, authority);
  }

  /** Starts a trace collector that discards its spans unread, so that it takes little CPU time. */
  async #startSink(): Promise<string> {
    const sink = createServer((request, response) => request.resume().on('end', () => response.end('{}')));
    const port = await listenOnFreePort(sink);
    this.#stack.defer(() => sink.close().closeAllConnections());
    return `http://127.0.0.1:${port}`;
  }
}
