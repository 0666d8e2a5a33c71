/**
 * Serves the emulator to a real daemon as its machine's resctrl, so that calls and runs count as `enforced`. No cache is
 * partitioned: a function reads the width of its mask, and computes for as long as its curve says.
 */
import { once } from 'node:events';
import { chmod, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { systemClock } from '../../../node/base/os/adapters.ts';
import { EmulatedResctrl } from '../../../node/llc/emulator/emulator.ts';
import { machineLike } from '../../../node/llc/emulator/machine.ts';
import { ProcProcesses } from '../../../node/llc/emulator/processes.ts';
import { listGroups, readMasks } from '../../../node/llc/groups/survey.ts';
import { readTasks } from '../../../node/llc/groups/tasks.ts';
import { popCount } from '../../../node/llc/masks.ts';
import { ResctrlError, type ResctrlFs } from '../../../node/llc/resctrl/port.ts';
import { RealResctrl } from '../../../node/llc/resctrl/real.ts';
import { discoverTopology } from '../../../node/llc/topology.ts';
import type { Topology } from '../../../node/llc/types.ts';

export interface Operation {
  /** `ways` returns the width of a thread's mask. Its text is the thread's id and its CPU. */
  readonly name: 'read' | 'list' | 'write' | 'mkdir' | 'rmdir' | 'ways';
  readonly path: string;
  readonly text: string;
}

export interface Reply {
  readonly value?: unknown;
  readonly code?: string;
}

const GEOMETRY = { ways: 16, wayBytes: 2 * 1024 ** 2 };

export class ServedResctrl implements AsyncDisposable {
  /** The flags of the daemon. A sandbox would hide the emulator's socket, and the thread ids that it knows. */
  static readonly FLAGS: readonly string[] = ['--llc', 'resctrl', '--sandbox', 'off'];
  /** The module that a daemon preloads. */
  static readonly HOOK = import.meta.resolve('./hook.ts');

  /** A test acts as another program through this. */
  readonly kernel: EmulatedResctrl;
  readonly #shown: ResctrlFs;
  readonly #topology: Topology;
  readonly #directory: string;
  /** The mount point, which is a real directory because the daemon locks it. */
  readonly #root: string;
  readonly #server: Server;

  private constructor(directory: string, topology: Topology, show: (kernel: ResctrlFs) => ResctrlFs) {
    this.kernel = new EmulatedResctrl(
      { machine: machineLike(topology) },
      { processes: new ProcProcesses(), clock: systemClock, counters: () => null },
    );
    this.#shown = show(this.kernel);
    this.#topology = topology;
    this.#directory = directory;
    this.#root = join(directory, 'resctrl');
    this.#server = createServer(async (request, response) => {
      const reply: Reply = await json(request)
        .then((operation) => this.#execute(operation as Operation))
        .then(
          (value) => ({ value }),
          (error: unknown) => ({ code: error instanceof ResctrlError ? error.code : String(error) }),
        );
      response.end(JSON.stringify(reply));
    });
  }

  /** @param show changes what the daemon sees of the emulator */
  static async start(show = (kernel: ResctrlFs) => kernel): Promise<ServedResctrl> {
    const directory = await mkdtemp(join(tmpdir(), 'fsched-resctrl-'));
    const served = new ServedResctrl(directory, await discoverTopology({ geometry: GEOMETRY }), show);
    await mkdir(served.#root);
    await once(served.#server.listen(`${served.#root}.socket`), 'listening');
    // Functions run as other users.
    await chmod(directory, 0o755);
    await chmod(`${served.#root}.socket`, 0o777);
    return served;
  }

  /**
   * The `command` for `TestCluster.add`. It keeps the daemon in one LLC domain, so that all functions are neighbours.
   * @param inner a further prefix. If it replaces NODE_OPTIONS, it must preload `HOOK`.
   */
  command(inner: readonly string[] = []): string[] {
    const variables = [`SERVED_RESCTRL=${this.#root}`, `NODE_OPTIONS=--import=${ServedResctrl.HOOK}`];
    // Without a sandbox, a function's user cannot reach an interpreter in a home directory.
    variables.push(`PATH=/usr/bin:${process.env.PATH}`);
    return ['taskset', '--cpu-list', `${this.#topology.domains[0]?.cpus}`, 'env', ...variables, ...inner];
  }

  /**
   * Returns a Python handler whose CPU time follows its mask, and which returns `ways` and its `nice` value.
   * @param ms a Python expression of `ways`
   * @param footprintMib the memory that each call keeps touching
   */
  handler(ms: string, footprintMib: number): string {
    return `import json, os, socket, threading, time
DATA = b"a" * (${footprintMib} << 20)
def read_ways():
    with open("/proc/thread-self/stat") as stat:
        cpu = stat.read().rsplit(")", 1)[1].split()[36]
    body = json.dumps({"name": "ways", "path": "", "text": f"{threading.get_native_id()} {cpu}"})
    with socket.socket(socket.AF_UNIX) as link:
        link.connect("${this.#root}.socket")
        link.sendall(f"POST / HTTP/1.0\\r\\ncontent-length: {len(body)}\\r\\n\\r\\n{body}".encode())
        return json.loads(link.makefile().read().split("\\n\\n")[1])["value"]
def handler(event):
    start = time.thread_time()
    ways = read_ways()
    at = 0
    while time.thread_time() < start + (${ms}) / 1000:
        DATA.find(b"x", at, at + (1 << 20))
        at = (at + (1 << 20)) % len(DATA)
    return {"ways": ways, "nice": os.nice(0)}
`;
  }

  /** Runs `work` under the lock that the daemon takes, as well-behaved programs do. */
  async locked(work: () => Promise<void>): Promise<void> {
    await using lock = new RealResctrl({ root: this.#root });
    await lock.locked(work);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await this.#server[Symbol.asyncDispose]();
    await rm(this.#directory, { recursive: true, force: true });
  }

  async #execute({ name, path, text }: Operation): Promise<unknown> {
    if (name !== 'ways') return this.#shown[name](path, text);
    const [tid = 0, cpu = 0] = text.split(' ').map(Number);
    let home = '';
    for (const group of await listGroups(this.kernel))
      if ((await readTasks(this.kernel, group)).has(tid)) home = group;
    const domain = this.#topology.domains.find(({ cpus }) => cpus.includes(cpu));
    return popCount((await readMasks(this.kernel, home))?.get(domain?.id ?? 0) ?? 0);
  }
}
