/** The steps of a rolling upgrade, and the direct calls that must survive them. */
import assert from 'node:assert/strict';
import { BUNDLE, type DaemonProcess, type Reply, type TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';

export const HANDLER = `import time
def handler(event):
    start = time.time()
    time.sleep(0.05)
    return {"echo": event["echo"], "start": start, "end": time.time()}
`;

/** Continuously calls each node that is in the rotation, like a load balancer that never retries. */
export class Traffic implements AsyncDisposable {
  readonly failures: string[] = [];
  /** The successful calls, in the order of their responses. */
  readonly served: (Reply & { readonly name: string })[] = [];
  /** Each node has one client per entry, which calls the function of that name. */
  readonly called: readonly string[];
  readonly #clients = new Map<DaemonProcess, { responses: number; done?: Promise<void> }[]>();
  readonly #inRotation = new Set<DaemonProcess>();
  #sent = 0;

  constructor(called: readonly string[]) {
    this.called = called;
  }

  add(node: DaemonProcess): void {
    this.#inRotation.add(node);
    const clients = this.called.map((name) => {
      const client: { responses: number; done?: Promise<void> } = { responses: 0 };
      client.done = (async () => {
        for (; this.#inRotation.has(node) && this.failures.length === 0; client.responses++)
          await this.#call(node, name);
      })();
      return client;
    });
    this.#clients.set(node, clients);
  }

  /**
   * Stops calling this node, and waits for the calls that were sent to it. Calls sent to other nodes may still run on
   * it.
   */
  async remove(node: DaemonProcess): Promise<void> {
    this.#inRotation.delete(node);
    await Promise.all((this.#clients.get(node) ?? []).map(({ done }) => done));
    this.#clients.delete(node);
  }

  /** Waits until every client has completed a newly sent call. Fails if any call has failed. */
  async flows(phase: string): Promise<void> {
    const marks = [...this.#clients.values()].flat().map((client) => ({ client, at: client.responses }));
    await eventually(
      `calls ${phase}`,
      () => this.failures.length > 0 || marks.every(({ client, at }) => client.responses >= at + 2),
    );
    assert.deepEqual(this.failures, [], `calls failed ${phase}:\n${this.failures.join('\n')}`);
  }

  async #call(node: DaemonProcess, name: string): Promise<void> {
    const echo = this.#sent++;
    const reply: Reply | Error = await node
      .post(`/functions/${name}/invoke`, { echo })
      .catch((error) => error);
    const fail = (problem: string): void => void this.failures.push(`${name} via ${node.name}: ${problem}`);
    if (reply instanceof Error) fail(`${reply} (${reply.cause})`);
    else if (reply.status !== 200 || reply.json.echo !== echo)
      fail(`${reply.status} ${JSON.stringify(reply.json)}`);
    else if (reply.headers.has('fsched-run-id')) fail('the call became a durable run');
    else this.served.push({ ...reply, name });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#inRotation].map((node) => this.remove(node)));
  }
}

async function operate(node: DaemonProcess, path: string, body: object): Promise<void> {
  const { status, json } = await node.post(path, body);
  assert.ok(status < 300, JSON.stringify(json));
}

/** Each step ends when calls flow again, and fails if a call has failed. */
export function stepsOf(cluster: TestCluster, traffic: Traffic) {
  const upgrade = async (node: DaemonProcess): Promise<void> => {
    await traffic.remove(node);
    assert.equal(await node.kill('SIGTERM'), 0);
    node.bundle = BUNDLE;
    await node.start();
    await eventually(`${node.name} to be ready`, async () => (await node.fetch('/readyz')).ok);
    traffic.add(node);
    await traffic.flows(`after the upgrade of ${node.name}`);
  };
  const lead = async (node: DaemonProcess): Promise<void> => {
    const master = await cluster.master();
    // A released follower drops the master's response if it learns of the election first, so ask the master itself.
    if (master !== node) await operate(master, '/cluster/master/transfer', { to: node.peer });
    await eventually(`${node.name} to lead`, async () => (await cluster.master()) === node);
    await traffic.flows(`after ${node.name} became the master`);
  };
  /**
   * Moves the functions to `host` by draining the other nodes for a while. A drained master would step down, so `host`
   * becomes the master first.
   */
  const hostOn = async (host: DaemonProcess): Promise<void> => {
    const drainOthers = async (drained: boolean): Promise<void> => {
      for (const { peer } of cluster.nodes.filter((node) => node !== host))
        await operate(host, `/cluster/workers/${peer}/drain`, { drained });
    };
    const hasMoved = async (name: string): Promise<boolean> => {
      const instances: { node: string }[] = (await host.get(`/functions/${name}/stats`)).json.instances;
      return instances.length > 0 && instances.every(({ node }) => node === host.name);
    };
    await lead(host);
    await drainOthers(true);
    await eventually(
      `the functions to move to ${host.name}`,
      async () =>
        traffic.failures.length > 0 || (await Promise.all(traffic.called.map(hasMoved))).every(Boolean),
    );
    await traffic.flows(`after they moved to ${host.name}`);
    await drainOthers(false);
  };
  return { upgrade, lead, hostOn };
}
