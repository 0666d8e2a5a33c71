/** The nodes, servers and clients of one scenario. Each node has its own network namespace. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DeployRequest } from '../../../../client/index.ts';
import { AS_SHIPPED, type DaemonProcess, type Reply, TestCluster } from '../../../support/daemon-process.ts';
import { eventually } from '../../../support/eventually.ts';
import { doorAddressOf, Networks } from '../networks.ts';
import { COMMAND_PREFIX } from '../scenarios.ts';
import { type Call, type Execution, isFailed, TIME_LIMIT_MS } from './analysis.ts';
import { Caller, type Client, URL_PORT } from './caller.ts';
import type { Result } from './report.ts';
import { SERVICE_VARIABLES, startServices } from './services.ts';

export const VIAS = ['daemon', 'gateway'] as const;
/** The process that serves the clients' connections. */
export type Via = (typeof VIAS)[number];

export interface Scenario {
  readonly title: string;
  /** The default duration of the fault. */
  readonly seconds: number;
  /** Starts the nodes, and injects and repairs the fault. It throws if the fault did not hit as intended. */
  play(stage: Stage, faultMs: number): Promise<Result>;
}

const HANDLER_FILES = ['app.py', 'app.mjs'] as const;
type HandlerFile = (typeof HANDLER_FILES)[number];

/** A function and its client. */
export interface Workload extends Client {
  /** @default app.py */
  readonly file?: HandlerFile;
  readonly settings?: DeployRequest;
}

export interface NodeSetup {
  readonly flags?: readonly string[];
  /** A prefix that execs the daemon. */
  readonly command?: readonly string[];
}

const MAX_NODES = 3;

interface Parts {
  readonly networks: Networks;
  readonly cluster: TestCluster;
  readonly executions: readonly Execution[];
  readonly caller: Caller;
  readonly stack: AsyncDisposableStack;
}

export class Stage {
  readonly via: Via;
  readonly networks: Networks;
  readonly cluster: TestCluster;
  readonly executions: readonly Execution[];
  readonly caller: Caller;
  /** Disposes of the scenario's resources, also after a signal. */
  readonly stack: AsyncDisposableStack;
  /** Ways in which the scenario differed from its plan, as it can on a busy machine. */
  readonly notes: string[] = [];

  private constructor(via: Via, parts: Parts) {
    this.via = via;
    this.networks = parts.networks;
    this.cluster = parts.cluster;
    this.executions = parts.executions;
    this.caller = parts.caller;
    this.stack = parts.stack;
  }

  /** Creates a stage without nodes. */
  static async create(via: Via, bundle: string, stack: AsyncDisposableStack): Promise<Stage> {
    const networks = stack.use(new Networks(MAX_NODES));
    const flags = [...AS_SHIPPED, '--allow-network', '--gateways', via === 'gateway' ? '1' : '0'];
    const nodeAt = (address: string): string =>
      cluster.nodes.find((_, index) => doorAddressOf(index) === address)?.name ?? address;
    const executions = await startServices(nodeAt, stack);
    const cluster = stack.use(await TestCluster.create(flags, bundle));
    return new Stage(via, { networks, cluster, executions, stack, caller: stack.use(new Caller()) });
  }

  /** The node's number in `networks`. */
  indexOf(node: DaemonProcess): number {
    return this.cluster.nodes.indexOf(node);
  }

  async addNode({ flags = [], command = [] }: NodeSetup = {}): Promise<DaemonProcess> {
    const { cluster, networks } = this;
    const index = cluster.nodes.length;
    const own = [
      ...networks.flags(index),
      '--function-urls',
      `${doorAddressOf(index)}:${URL_PORT}`,
      ...flags,
    ];
    const prefix = [...COMMAND_PREFIX, ...networks.command(index), ...command];
    const node = await (index === 0
      ? cluster.add(own, undefined, prefix)
      : cluster.join(own, undefined, prefix));
    if (index === 0) await cluster.untilVoters(1);
    if (this.via === 'gateway')
      await eventually('a gateway', async () => /^fsched_gateways 1/m.test(await metricsOf(node)));
    return node;
  }

  #upload(node: DaemonProcess, file: HandlerFile): Promise<Reply> {
    const body = readFileSync(join(import.meta.dirname, 'handlers', file));
    return node.request('/files', {
      method: 'POST',
      headers: { 'content-type': 'application/octet-stream' },
      body,
    });
  }

  /** Gives every node the handlers' code at once. Nodes that joined after a deploy would fetch it only later. */
  async shareCode(): Promise<void> {
    for (const node of this.cluster.nodes)
      for (const file of HANDLER_FILES)
        await eventually(`${file} on ${node.name}`, async () => {
          const { json } = await this.#upload(node, file);
          return existsSync(join(node.dataDir, 'blobs', json.sha256));
        });
  }

  async tryDeploy(node: DaemonProcess, workload: Workload): Promise<Reply> {
    const { name, isPublic, file = 'app.py', settings } = workload;
    const stored = await this.#upload(node, file);
    if (stored.status >= 300) return stored;
    return node.post('/functions', {
      name,
      sha256: stored.json.sha256,
      file_name: file,
      network: true,
      time_limit_seconds: TIME_LIMIT_MS / 1000,
      ...(isPublic && { url: 'public' }),
      ...settings,
      environment: { ...SERVICE_VARIABLES, NAME: name, ...settings?.environment },
    } satisfies DeployRequest);
  }

  async deploy(node: DaemonProcess, workload: Workload): Promise<void> {
    const { status, json } = await this.tryDeploy(node, workload);
    assert.ok(status < 300, `deploying ${workload.name}: ${JSON.stringify(json)}`);
  }

  /** The node that executed the call. */
  nodeOf({ id }: Call): string | undefined {
    return this.executions.find((each) => each.id === id)?.node;
  }

  /** Throws unless gateway processes served the successful calls, or in the mode `daemon`, none is running. */
  async checkVia(): Promise<void> {
    const metrics = (await Promise.all(this.cluster.up.map(metricsOf))).join('\n');
    const counters = metrics.matchAll(/^fsched_gateway_calls_total{path="(?!received)\w+"} (\d+)/gm);
    const counted = counters.reduce((sum, [, count]) => sum + Number(count), 0);
    const succeeded = this.caller.calls.filter((call) => !isFailed(call)).length;
    // Gateways report their counts in batches, and the counts of a killed node are lost.
    const isRight =
      this.via === 'gateway' ? counted >= 0.9 * succeeded : !/^fsched_gateways [1-9]/m.test(metrics);
    assert.ok(isRight, `gateways counted ${counted} calls, and ${succeeded} succeeded`);
  }
}

const metricsOf = async (node: DaemonProcess): Promise<string> => (await node.fetch('/metrics')).text();
