/** Starts the demo's three nodes and waits for cluster conditions. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Cluster } from '../../client/index.ts';
import type { Environment } from '../../node/daemon/config/config.ts';
import type { ApiClient } from '../api-client.ts';
import { messageOf } from '../exit-codes.ts';
import { DemoNode } from './demo-node.ts';

const WAIT_TIMEOUT_MS = 30_000;
const FIRST = 'alpha';
const POLL_MS = 10;

/** Repeats `attempt` until it returns a value. Errors are retried until the deadline. */
export async function waitFor<T>(what: string, attempt: () => Promise<T | null>): Promise<T> {
  const deadline = performance.now() + WAIT_TIMEOUT_MS;
  let lastError: unknown = null;
  while (performance.now() < deadline) {
    try {
      const result = await attempt();
      if (result !== null) return result;
    } catch (error) {
      lastError = error;
    }
    await delay(POLL_MS);
  }
  const why = lastError === null ? '' : ` (${messageOf(lastError)})`;
  throw new Error(`timed out after ${WAIT_TIMEOUT_MS / 1000} s waiting for ${what}${why}`);
}

export class DemoCluster implements AsyncDisposable {
  readonly nodes: readonly DemoNode[];
  readonly #folder: string;

  private constructor(folder: string, environment: Environment) {
    this.#folder = folder;
    const flags = [
      ...['--listen', '/ip4/127.0.0.1/tcp/0', '--rest', '127.0.0.1:0'],
      ...['--llc', 'emulated', '--llc-geometry', '16x128KiB', '--log-level', 'info'],
    ];
    this.nodes = [FIRST, 'beta', 'gamma'].map((name) => new DemoNode(name, { folder, flags, environment }));
  }

  static async create(environment: Environment): Promise<DemoCluster> {
    return new DemoCluster(await mkdtemp(join(tmpdir(), 'fsched-demo-')), environment);
  }

  /** Starts all nodes. The first node creates the join token, and the other nodes join through the first. */
  async start(): Promise<void> {
    const [first, ...others] = this.nodes;
    await first?.start();
    await Promise.all(others.map((node) => this.startJoining(node)));
  }

  /** Starts or restarts a node, joining through any node that is up. */
  async startJoining(node: DemoNode): Promise<void> {
    const through = this.up.find((candidate) => candidate !== node)?.ready.mesh[0];
    const [first] = this.nodes;
    if (through === undefined || first === undefined) throw new Error('no live node to join through');
    await node.start(['--join', through, '--token-file', this.tokenFile]);
  }

  /** The path of the join token file, which the first node creates. */
  get tokenFile(): string {
    return join(this.#folder, FIRST, 'join-token');
  }

  get up(): readonly DemoNode[] {
    return this.nodes.filter((node) => node.isUp);
  }

  /** Waits until all running nodes report the same master and term, and that master is itself running. */
  async agreedMaster(): Promise<{ readonly master: DemoNode; readonly term: number }> {
    return waitFor('one master that every node agrees on', async () => {
      const responses = await Promise.all(this.up.map((node) => node.client(2000).get('/healthz')));
      // Skip the brief health responses, which only unauthenticated callers get.
      const views = responses.filter((health) => 'master' in health);
      const [view] = views;
      if (
        view === undefined ||
        views.some(({ master, term }) => master !== view.master || term !== view.term)
      )
        return null;
      const master = this.up.find((node) => node.ready.peer === view.master);
      return master === undefined ? null : { master, term: view.term };
    });
  }

  /** Returns a live node other than the master, so that the demo exercises forwarding. */
  async follower(): Promise<DemoNode> {
    const { master } = await this.agreedMaster();
    const follower = this.up.find((node) => node !== master);
    if (follower === undefined) throw new Error('only the master is up');
    return follower;
  }

  /** Waits until `count` members are up and voters. */
  async awaitVoters(count: number): Promise<Cluster> {
    return waitFor(`${count} live voters`, async () => {
      const cluster = await fetchCluster((await this.follower()).client());
      const alive = cluster.members.filter((member) => member.alive && member.llc.length > 0);
      return cluster.voters.length === count && alive.length === count ? cluster : null;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()));
    await rm(this.#folder, { recursive: true, force: true });
  }
}

export const fetchCluster = (client: ApiClient): Promise<Cluster> => client.get('/cluster');
