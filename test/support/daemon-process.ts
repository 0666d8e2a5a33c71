/** Runs the shipped bundle as real daemon processes, each with free ports and its own directory. */

import assert from 'node:assert/strict';
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { glob, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { formatHostPort, hostOf, portOf } from '../../node/base/net/addresses.ts';
import { removeTree } from '../../node/base/os/remove-tree.ts';
import { FIXED_DEFAULTS } from '../../node/daemon/config/config.ts';
import { tagOf } from '../../node/worker/isolation/work-directory.ts';
import { DiskImage } from '../../node/worker/volumes/disk-image.ts';
import { eventually, HANG_MS } from './eventually.ts';
import { ownPort } from './own-port.ts';

export const BUNDLE = join(import.meta.dirname, '../../dist/fsched.js');
/**
 * Test programs use the tests' own Node executable, which the user `nobody` may be unable to read. A sandbox mounts
 * that executable. Without a sandbox, a daemon started by root must run programs as root.
 */
export const RUN_AS: readonly string[] =
  process.getuid?.() === 0 && spawnSync('unshare', ['--mount', '--pid', '--fork', 'true']).status !== 0
    ? ['--run-as', 'root']
    : [];
/** Gives tests the same cache geometry on every machine. */
const GEOMETRY: readonly string[] = ['--llc-geometry', '16x1MiB'];
/** A leader steps down if its disk stalls for an election timeout, so loaded test machines need a longer one. */
const LONG_ELECTION_TIMEOUT: readonly string[] = ['--election-timeout-ms', '3000'];
/** A sixth of that timeout, as with the defaults. It saves CPU time. Upgrades keep the releases' own heartbeat. */
const SLOW_HEARTBEAT: readonly string[] = ['--heartbeat-ms', '500'];
/** Turns off draining, so that a node that a test stops does not wait for its runs. */
const NO_DRAIN: readonly string[] = ['--drain-timeout', '0ms'];
/** Restores the default timeouts, for benchmarks. */
export const AS_SHIPPED: readonly string[] = [
  ...['--election-timeout-ms', String(FIXED_DEFAULTS.electionTimeoutMs)],
  ...['--heartbeat-ms', String(FIXED_DEFAULTS.heartbeatMs)],
  ...['--drain-timeout', `${FIXED_DEFAULTS.drainTimeout}ms`],
];

export interface Reply {
  readonly status: number;
  readonly headers: Headers;
  // biome-ignore lint/suspicious/noExplicitAny: a test reads whatever JSON it expects
  readonly json: any;
}

export interface Inspection {
  readonly node: { readonly mesh: readonly string[] };
  readonly cluster: {
    readonly consensus: {
      readonly leader: string | null;
      readonly role: string;
      readonly term: number;
      readonly commitIndex: number;
      readonly configuration: { readonly voters: readonly string[]; readonly learners: readonly string[] };
    };
  };
  readonly held: readonly { readonly runId: string }[];
  readonly tables: { readonly fingerprint: string; readonly versions: Readonly<Record<string, number>> };
}

export class DaemonProcess {
  readonly name: string;
  readonly dataDir: string;
  #flags: readonly string[];
  readonly #command: readonly string[];
  #child: ChildProcess | null = null;
  #logs = '';
  #apiToken = '';
  /** The bundle that the next call of `start` runs. */
  bundle = BUNDLE;
  peer = '';
  mesh = '';
  rest = '';
  /** The address pattern of function URLs, such as `http://*.localhost:8400`. */
  functionUrls: string | undefined;

  /** @param command a prefix that execs the daemon, such as `nsenter …` */
  constructor(name: string, dataDir: string, flags: readonly string[], command: readonly string[] = []) {
    this.name = name;
    this.dataDir = dataDir;
    this.#flags = flags;
    this.#command = command;
  }

  get tokenFile(): string {
    return join(this.dataDir, 'join-token');
  }
  /** HOST:PORT of the mesh. */
  get meshTarget(): string {
    return formatHostPort({ host: hostOf(this.mesh), port: portOf(this.mesh) });
  }
  /**
   * The node's own API token file. If programs run as the same user as the tests, even local requests need the token.
   */
  get apiTokenFile(): string {
    const given = this.#flags.indexOf('--api-token-file') + 1;
    return (given > 0 && this.#flags[given]) || join(this.dataDir, 'api-token');
  }
  /** The environment for an `fsched` command that talks to this node. */
  get environment(): NodeJS.ProcessEnv {
    return { ...process.env, FSCHED_API: this.rest, FSCHED_API_TOKEN_FILE: this.apiTokenFile };
  }
  get isUp(): boolean {
    return this.#child !== null && this.#child.exitCode === null && this.#child.signalCode === null;
  }
  get logs(): string {
    return this.#logs;
  }
  get apiToken(): string {
    return this.#apiToken;
  }
  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  /**
   * Starts the daemon.
   * @param stderr a file descriptor for the daemon's log. By default, the log is collected in `logs`.
   */
  async start(more: readonly string[] = [], stderr: 'pipe' | number = 'pipe'): Promise<this> {
    this.mesh ||= `/ip4/127.0.0.1/tcp/${await ownPort()}`;
    // `--listen` is cumulative, so add the default address only if the test gives none.
    const mesh = this.#flags.includes('--listen') ? [] : ['--listen', this.mesh];
    const ports = [...mesh, '--rest', '127.0.0.1:0'];
    const [program = '', ...args] = [
      ...this.#command,
      process.execPath,
      this.bundle,
      'start',
      '--name',
      this.name,
      '--data-dir',
      this.dataDir,
      ...ports,
      ...RUN_AS,
      ...this.#flags,
      ...more,
    ];
    // Limit the malloc arenas, as `fsched start` does.
    const env = { MALLOC_ARENA_MAX: '2', ...process.env };
    const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', stderr] });
    this.#child = child;
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#logs += text;
    });
    const signal = AbortSignal.timeout(HANG_MS);
    assert.ok(child.stdout);
    const line = once(createInterface({ input: child.stdout }), 'line', { signal }).then(([text]) =>
      String(text),
    );
    const ended = once(child, 'exit', { signal }).then(([code]) => {
      throw new Error(`${this.name} ended with ${code} before it was ready:\n${this.#logs}`);
    });
    const ready = JSON.parse(await Promise.race([line, ended]));
    ended.catch(() => {});
    assert.equal(ready.event, 'ready');
    this.peer = ready.peer;
    this.mesh = ready.mesh[0];
    this.rest = ready.rest;
    this.functionUrls = ready.function_urls;
    this.#apiToken = (await readFile(this.apiTokenFile, 'utf8')).trim();
    return this;
  }

  /** Starts the node again with new flags. `common` holds the flags that all nodes of its cluster share. */
  restart(own: readonly string[], common: readonly string[] = []): Promise<this> {
    this.#flags = [...common, ...own];
    return this.start();
  }

  async kill(signal: NodeJS.Signals): Promise<number | null> {
    const child = this.#child;
    if (!child || !this.isUp) return child?.exitCode ?? null;
    const exited = once(child, 'exit');
    child.kill(signal);
    await exited;
    return child.exitCode;
  }

  /** Sends a request with the node's own token, unless the request already has an Authorization header. */
  fetch(path: string, init: RequestInit = {}): Promise<Response> {
    const headers = new Headers(init.headers);
    if (!headers.has('authorization')) headers.set('authorization', `Bearer ${this.#apiToken}`);
    return fetch(this.rest + path, { ...init, headers });
  }

  async request(path: string, init: RequestInit = {}): Promise<Reply> {
    const response = await this.fetch(path, init);
    const text = await response.text();
    return {
      status: response.status,
      headers: response.headers,
      json: text === '' ? null : JSON.parse(text),
    };
  }

  get(path: string): Promise<Reply> {
    return this.request(path);
  }

  /** Sends a POST request. A string body is sent as it is, and any other value is encoded as JSON. */
  post(path: string, body: unknown, headers: Record<string, string> = {}): Promise<Reply> {
    const all = { 'content-type': 'application/json', ...headers };
    const text = typeof body === 'string' ? body : JSON.stringify(body);
    return this.request(path, { method: 'POST', body: text, headers: all });
  }

  /** Uploads a program and returns the task's id. */
  async upload(
    fileName: string,
    content: string | Uint8Array,
    fields: Record<string, string> = {},
  ): Promise<string> {
    const form = new FormData();
    for (const [name, value] of Object.entries(fields)) form.set(name, value);
    form.set(
      'file',
      new Blob([content as NonNullable<ConstructorParameters<typeof Blob>[0]>[number]]),
      fileName,
    );
    const reply = await this.request('/controller/task/new', { method: 'POST', body: form });
    assert.equal(reply.status, 200, JSON.stringify(reply.json));
    return reply.json.task_id;
  }

  /** Inspects the node over the mesh. It authenticates with the node's own key, as a local `fsched inspect` does. */
  async inspect(): Promise<Inspection> {
    // Loading libp2p is most of a test process's start-up time, and few tests need it.
    const { loadCredential } = await import('../../node/cluster/mesh/key-file.ts');
    const { inspectPeer } = await import('../../node/cluster/mesh/unauthenticated-requests.ts');
    const key = await loadCredential(join(this.dataDir, 'peer-key'));
    assert.ok(key);
    const outcome = await inspectPeer(this.meshTarget, key);
    assert.ok(outcome.ok, JSON.stringify(outcome));
    return outcome.value.view as Inspection;
  }
}

/** The daemons of one test. Disposal kills them and removes their directories. */
export class TestCluster implements AsyncDisposable {
  readonly #root: string;
  readonly nodes: DaemonProcess[] = [];
  readonly flags: readonly string[];
  readonly #bundle: string;

  private constructor(root: string, flags: readonly string[], bundle: string) {
    this.#root = root;
    this.flags = flags;
    this.#bundle = bundle;
  }

  /**
   * Creates a cluster without nodes.
   * @param bundle the bundle that the nodes run
   */
  static async create(flags: readonly string[] = [], bundle = BUNDLE): Promise<TestCluster> {
    // With `--llc resctrl`, the geometry is that of resctrl.
    const geometry = flags.includes('--llc-geometry') || flags.includes('resctrl') ? [] : GEOMETRY;
    const root = await mkdtemp(join(tmpdir(), 'fsched-test-'));
    const timeouts = [...LONG_ELECTION_TIMEOUT, ...(bundle === BUNDLE ? SLOW_HEARTBEAT : []), ...NO_DRAIN];
    return new TestCluster(root, [...geometry, ...timeouts, ...flags], bundle);
  }

  /** Starts `size` nodes, and waits until all of them see every member and the expected number of voters. */
  static async of(size: number, flags: readonly string[] = [], bundle = BUNDLE): Promise<TestCluster> {
    const cluster = await TestCluster.create(flags, bundle);
    try {
      await cluster.add();
      for (let i = 1; i < size; i += 1) await cluster.join();
      const voters = size % 2 === 1 ? size : size - 1;
      await cluster.untilVoters(Math.min(5, voters));
      return cluster;
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
  }

  get first(): DaemonProcess {
    const [first] = this.nodes;
    assert.ok(first);
    return first;
  }
  get tokenFile(): string {
    return this.first.tokenFile;
  }
  get up(): DaemonProcess[] {
    return this.nodes.filter((node) => node.isUp);
  }

  /** The data directory of the next node, for tests that prepare it before the node starts. */
  get nextDataDir(): string {
    return join(this.#root, `node-${this.nodes.length + 1}`);
  }

  /**
   * Adds a node and starts it.
   * @param root the parent of the data directory, if it should differ from that of the other nodes
   * @param command a prefix that execs the daemon, such as `nsenter …`
   */
  add(
    flags: readonly string[] = [],
    root = this.#root,
    command: readonly string[] = [],
  ): Promise<DaemonProcess> {
    const name = `node-${this.nodes.length + 1}`;
    const node = new DaemonProcess(name, join(root, name), [...this.flags, ...flags], command);
    node.bundle = this.#bundle;
    this.nodes.push(node);
    return node.start();
  }

  join(
    flags: readonly string[] = [],
    root = this.#root,
    command: readonly string[] = [],
  ): Promise<DaemonProcess> {
    const joinFlags = ['--join', this.first.meshTarget, '--token-file', this.tokenFile];
    return this.add([...joinFlags, ...flags], root, command);
  }

  /** Waits until the running nodes among `some` agree that one of them is the master, and returns it. */
  master(some: readonly DaemonProcess[] = this.nodes): Promise<DaemonProcess> {
    return eventually('one master that every node knows', async () => {
      const among = some.filter((node) => node.isUp);
      const views = await Promise.all(among.map(async (node) => (await node.get('/healthz')).json));
      const master = among.find((node) => node.peer === views[0].master);
      const agreed = views.every((view) => view.master === master?.peer && view.term === views[0].term);
      return agreed && views.some((view) => view.role === 'master') && master;
    });
  }

  async follower(): Promise<DaemonProcess> {
    const master = await this.master();
    const follower = this.up.find((node) => node !== master);
    assert.ok(follower);
    return follower;
  }

  untilVoters(count: number): Promise<unknown> {
    return eventually(`${count} voters and all members known everywhere`, async () => {
      const views = await Promise.all(this.up.map(async (node) => (await node.get('/cluster')).json));
      return views.every((view) => view.voters.length === count && view.members.length === this.nodes.length);
    });
  }

  untilStatesAreEqual(): Promise<unknown> {
    return eventually('the same state on all nodes', async () => {
      const views = await Promise.all(this.up.map((node) => node.inspect()));
      return new Set(views.map((view) => view.tables.fingerprint)).size === 1;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill('SIGKILL')));
    // A killed daemon cannot remove its in-memory directory of secrets.
    for (const { dataDir } of this.nodes)
      await rm(`/dev/shm/fsched-${tagOf(join(dataDir, 'work'))}`, { recursive: true, force: true });
    await removeTree(this.#root).catch(async () => {
      // A daemon that is killed while it opens a volume's image leaves it mounted, until its next start.
      for await (const volume of glob(join(this.#root, '*/volumes/*')))
        await DiskImage.unmountLeftover(volume);
      await removeTree(this.#root);
    });
  }
}
