/** A simulated machine. It runs the product's daemon on simulated ports, and keeps its disk across crashes. */
import './runtime/install.ts';
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from '../../../node/base/lib/ports.ts';
import { loadConfig } from '../../../node/daemon/config/load.ts';
import { type Daemon, startDaemon } from '../../../node/daemon/daemon.ts';
import { DaemonLog } from '../../../node/daemon/log.ts';
import type { LogLevel } from '../../../protocols/schema/fields.ts';
import { API_PORT, Caller, type Identity, URL_PORT } from './caller.ts';
import { MEMORY, type ProcessFaults, type SimulatedExecutor } from './ports/executor.ts';
import { MESH_PORT } from './ports/mesh.ts';
import { ProcessClock } from './ports/process-clock.ts';
import { simulatedSystem } from './ports/system.ts';
import type { Timeline } from './ports/timeline.ts';
import { freeBytes } from './runtime/files.ts';
import { accept, MemorySocket, unbind } from './runtime/sockets.ts';
import type { World } from './world.ts';

/** Node options by their keys in `NodeConfig`, written as on the command line. */
export type Flags = Readonly<Record<string, string | readonly string[]>>;

export interface LogLine {
  readonly atMs: number;
  readonly node: string;
  readonly level: LogLevel;
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

export const CLIENT_ADDRESS = '198.51.100.7';

export class SimulatedNode {
  readonly address: string;
  readonly dataDir: string;
  readonly time: Timeline;
  readonly api = new Caller(this);
  readonly faults: ProcessFaults = { toolError: null, lacksSandbox: false, intercept: null };
  /** A change applies at the next start. */
  flags: Flags;
  /** How far the machine's wall clock is ahead, from the next start on. */
  aheadMs = 0;
  /** See `Machine.cpus`. A change applies at the next start. */
  cpus: number | undefined;
  /** The clock of the current process, which can pause it. */
  clock: ProcessClock;
  id = '';
  apiToken = '';
  readonly #world: World;
  readonly #clients = new Set<MemorySocket>();
  #daemon: Daemon | null = null;

  constructor(number: number, flags: Flags, world: World) {
    this.#world = world;
    this.time = world.time;
    this.address = `10.${world.number}.0.${number}`;
    this.dataDir = join(world.root, `node-${number}`);
    this.flags = { name: `node-${number}`, ...flags };
    this.clock = new ProcessClock(world.time, 0);
  }

  get name(): string {
    return String(this.flags.name);
  }

  get isUp(): boolean {
    return this.#daemon !== null;
  }

  /** The components of the running daemon. */
  get parts(): Daemon['parts'] {
    assert.ok(this.#daemon, `${this.name} is down`);
    return this.#daemon.parts;
  }

  get processes(): SimulatedExecutor['processes'] {
    return (this.parts.executor as SimulatedExecutor).processes;
  }

  get meshTarget(): string {
    return `${this.address}:${MESH_PORT}`;
  }

  get tokenFile(): string {
    return join(this.dataDir, 'join-token');
  }

  set freeDiskBytes(bytes: number) {
    freeBytes.set(this.dataDir, bytes);
  }

  as(identity: Identity): Caller {
    return new Caller(this, identity);
  }

  /** Stores the token with which the node joins. */
  giveToken(token: string): this {
    mkdirSync(this.dataDir, { recursive: true });
    writeFileSync(this.tokenFile, token, { mode: 0o600 });
    return this;
  }

  async start(): Promise<this> {
    const { address, dataDir, name, faults, time } = this;
    const clock = new ProcessClock(time, this.aheadMs);
    this.clock = clock;
    const flags = {
      dataDir,
      listen: [this.meshTarget],
      rest: `${address}:${API_PORT}`,
      functionUrls: `${address}:${URL_PORT}`,
      ...(this.flags.https && { httpsListen: address }),
      allowPlainHttp: 'on',
      gateways: '0',
      llc: 'unenforced',
      allowNetwork: 'on',
      ...this.flags,
    };
    const host = { name, homeDirectory: dataDir, memoryBytes: MEMORY.totalBytes };
    const config = await loadConfig({ flags, environment: {}, workingDirectory: dataDir, host });
    const logger = new DaemonLog({ level: config.logLevel }, { sink: this.#sinkWith({}) });
    const system = simulatedSystem({ name, address, clock, faults, cpus: this.cpus }, this.#world);
    const options = { logger, system, searchPath: this.#world.searchPath };
    const daemon = await time.during(`the start of ${name}`, startDaemon(config, options));
    void daemon.failed.then((error) => this.#world.fail(error));
    this.#daemon = daemon;
    this.id = daemon.ready.peer;
    this.apiToken = readFileSync(config.apiTokenFile ?? join(dataDir, 'api-token'), 'utf8').trim();
    return this;
  }

  /** Ends the process at once. What it has not synced to its log is lost. */
  crash(): void {
    this.clock.end();
    this.#daemon = null;
    void this.#world.meshes.get(this.address)?.stop();
    unbind(this.address);
    for (const socket of this.#clients) socket.resetAndDestroy();
  }

  /** Stops the daemon as SIGTERM does. */
  async stop(): Promise<void> {
    const daemon = this.#daemon;
    this.clock.resume();
    const stopped = daemon?.leave(new AbortController().signal).then(daemon.stop);
    await this.time.during(`the stop of ${this.name}`, Promise.resolve(stopped));
    this.crash();
  }

  connect(port: number): MemorySocket {
    const { clock, time } = this;
    const there = (deliver: () => void) => time.soon(() => clock.run(deliver));
    const [near, far] = MemorySocket.pair(there, (deliver) => time.soon(deliver));
    this.#clients.add(near.once('close', () => this.#clients.delete(near)));
    if (this.isUp) there(() => accept(far, this.address, port, CLIENT_ADDRESS));
    else time.after(1, () => far.on('error', () => undefined).resetAndDestroy());
    return near;
  }

  #sinkWith(bound: object): Logger {
    const at = (level: LogLevel) => (fields: object, message: string) =>
      this.#world.log({
        atMs: this.time.monotonicMs(),
        node: this.name,
        level,
        message,
        fields: { ...bound, ...fields },
      });
    const child = (fields: object) => this.#sinkWith({ ...bound, ...fields });
    return { error: at('error'), warn: at('warn'), info: at('info'), debug: at('debug'), child };
  }
}
