/** Everything that follows from one seed: time, the network, the disks and the outside world. */
import './runtime/install.ts';
// The product loads these on first use, which would take real time.
import '../../../node/calls/entries/lambda/event-encoding.ts';
import 'jose';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { type Prng, prng } from '../simulation/prng.ts';
import { type Flags, type LogLine, SimulatedNode } from './node.ts';
import { Network } from './ports/network.ts';
import { Outside } from './ports/outside.ts';
import type { Surroundings } from './ports/system.ts';
import { Timeline } from './ports/timeline.ts';
import { removeDisks } from './runtime/files.ts';
import { current } from './runtime/install.ts';
import { releaseParsers } from './runtime/sockets.ts';

const living = new Set<World>();
process.on('exit', () => {
  for (const { root } of living) removeDisks(root);
});

export class World implements Surroundings, Disposable {
  /** It selects the addresses, which differ between the worlds that exist at one time. */
  readonly number: number;
  readonly root = mkdtempSync(join(tmpdir(), 'fsched-simulation-'));
  readonly searchPath = join(this.root, 'bin');
  readonly time = new Timeline((error) => this.fail(error));
  readonly random: Prng;
  readonly network: Network;
  readonly outside: Outside;
  readonly meshes: Surroundings['meshes'] = new Map();
  readonly logs: Surroundings['logs'] = [];
  readonly nodes: SimulatedNode[] = [];
  /** The log lines of all nodes. With $SIMULATION_LOG, they are also printed. */
  readonly lines: LogLine[] = [];
  /** What has ended a node, or would have ended a real one. */
  readonly failures: unknown[] = [];
  onLog: (line: LogLine) => void = () => {};
  onExecution: Surroundings['onExecution'] = () => {};

  constructor(seed: number) {
    this.random = prng(seed);
    current.entropy = this.random.fork();
    current.uptimeMs = () => this.time.uptimeMs();
    this.network = new Network(this.time, this.random.fork());
    this.outside = new Outside();
    this.number = Math.max(0, ...living.values().map(({ number }) => number)) + 1;
    living.add(this);
    mkdirSync(this.searchPath);
    for (const name of ['node', 'sh']) writeFileSync(join(this.searchPath, name), '', { mode: 0o755 });
  }

  /** Returns a machine whose daemon has not been started. */
  addMachine(flags: Flags): SimulatedNode {
    const node = new SimulatedNode(this.nodes.length + 1, flags, this);
    this.nodes.push(node);
    return node;
  }

  fail(error: unknown): void {
    this.failures.push(error);
  }

  log(line: LogLine): void {
    const { atMs, node, level, message, fields } = line;
    if (level !== 'debug') this.lines.push(line);
    this.onLog(line);
    if (process.env.SIMULATION_LOG)
      console.error(Math.round(atMs), node, level, message, inspect(fields, { breakLength: 1000 }));
  }

  /** @throws the first of `failures` */
  [Symbol.dispose](): void {
    for (const node of this.nodes) node.crash();
    living.delete(this);
    if (living.size === 0) releaseParsers();
    this.time.end();
    removeDisks(this.root);
    if (this.failures.length > 0) throw new Error('a node has thrown', { cause: this.failures[0] });
  }
}
