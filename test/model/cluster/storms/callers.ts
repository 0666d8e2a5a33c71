/** Deploys handlers with every kind of limit, and calls their URLs at every node. A call must start at most once. */
import type { Cancel } from '../../../../node/base/lib/ports.ts';
import { encodeCommand } from '../../../../node/cluster/state/commands.ts';
import { profileOf } from '../../../support/builders/entities.ts';
import type { SimulatedNode } from '../node.ts';
import { ECHO, HOT, type Processes, residentsOf } from './processes.ts';
import { check, type Stage } from './stage.ts';

export const QUOTA = { tenant: 'red', runs: 2 };
/** These functions have a steady backlog of slow calls, so that the master moves their budgets to less busy nodes. */
export const BUSY = ['free', 'limited', 'quota-a'];
const BACKLOG = 4;

export interface Handler {
  readonly name: string;
  readonly tenant?: string;
  readonly settings?: Readonly<Record<string, number>>;
}

const HANDLERS: readonly Handler[] = [
  { name: 'free', settings: { max_instances: 3 } },
  { name: 'limited', settings: { max_running: 1 } },
  { name: 'reserved', settings: { cpus: 1 } },
  { name: 'quota-a', tenant: QUOTA.tenant },
  { name: 'quota-b', tenant: QUOTA.tenant },
  { name: 'guaranteed-a', settings: { max_slowdown: 1.05 } },
  { name: 'guaranteed-b', settings: { max_slowdown: 1.05 } },
];
/** With this curve, a guaranteed function needs five of eight ways, so no two of them fit on one LLC domain. */
const POINTS = [1, 2, 3, 4, 5, 6, 7, 8].map((ways) => ({ ways, seconds: [ways < 5 ? 2 : 1] }));

export const isLimited = ({ settings, tenant }: Handler): boolean =>
  (settings?.max_running ?? tenant) !== undefined;

export interface DeployedHandler extends Handler {
  readonly taskId: string;
  readonly url: string;
}

export interface Call {
  readonly node: SimulatedNode;
  readonly handler: Handler;
}

export interface EndedCall extends Call {
  /** A refused call has not started. A `broken` one has lost its connection. */
  readonly end: 'returned' | 'refused' | 'failed' | 'broken';
  readonly text: string;
}

const ENDS: Readonly<Record<number, EndedCall['end']>> = {
  0: 'broken',
  200: 'returned',
  429: 'refused',
  502: 'failed',
  503: 'refused',
};

export class Callers {
  readonly handlers: DeployedHandler[] = [];
  readonly ended: EndedCall[] = [];
  stop: Cancel = () => {};
  readonly #stage: Stage;
  readonly #started = new Set<string>();
  readonly #refused = new Set<string>();
  readonly #open = new Set<Call>();
  #calls = 0;

  constructor(stage: Stage, processes: Processes) {
    this.#stage = stage;
    processes.onCallStart = (path) =>
      stage.clock.soon(() => {
        check(!this.#started.has(path), 'a call starts at most once', path);
        check(!this.#refused.has(path), 'a refused call never starts', path);
        this.#started.add(path);
      });
  }

  async start(): Promise<void> {
    const stage = this.#stage;
    const { random } = stage;
    await this.#deploy();
    this.stop = stage.every(100, () => {
      if (stage.up.length === 0) return;
      const node = random.pick(stage.up);
      const handler = random.pick(this.handlers);
      for (let left = random.chance(0.1) ? 6 : 1; left > 0; left--) stage.spawn(this.#call(node, handler));
      const [first = node] = stage.up;
      for (const busy of this.handlers.filter(({ name }) => BUSY.includes(name))) {
        const open = [...this.#open].filter((call) => call.node === first && call.handler === busy);
        for (let count = open.length; count < BACKLOG; count++) stage.spawn(this.#call(first, busy, HOT));
      }
    });
  }

  /** Whether all calls have ended, and no block, process or allocation is left. */
  get isQuiet(): boolean {
    const isEmpty = (node: SimulatedNode): boolean => {
      const { stateStore, invocations, attempts } = node.parts;
      const left = [stateStore.blocks.all(), invocations.provisionalBlocks, attempts.capacity().runs];
      return [...left, residentsOf(node)].every(({ length }) => length === 0);
    };
    return this.#open.size === 0 && this.#stage.up.every(isEmpty);
  }

  async #deploy(): Promise<void> {
    const master = await this.#stage.master();
    await master.api.ok('PUT', `/tenants/${QUOTA.tenant}`, { limits: { runs: QUOTA.runs } });
    for (const handler of HANDLERS) {
      const settings = { ...handler.settings, idle_timeout_seconds: 2, url: 'public' };
      const deployed = await master.as({ actsFor: handler.tenant }).deploy(handler.name, ECHO, settings);
      const { task_id: taskId, function_url: url } = deployed;
      this.handlers.push({ ...handler, taskId, url });
      if (handler.settings?.max_slowdown === undefined) continue;
      // A simulated process has no cache that a benchmark could measure.
      const profile = profileOf({ taskId, inputSize: 0, ways: 8, wayBytes: 2 ** 20, points: POINTS });
      const put = master.parts.consensus.propose(encodeCommand({ type: 'profile-put', profile }));
      await this.#stage.time.during('the profile', put);
    }
    await this.#stage.untilStatesAreEqual();
  }

  async #call(node: SimulatedNode, handler: DeployedHandler, prefix = ''): Promise<void> {
    const path = `/${prefix}${++this.#calls}`;
    const call = { node, handler };
    this.#open.add(call);
    const { status, text } = await node.api.request('GET', `${handler.url}${path}`);
    this.#open.delete(call);
    const end = ENDS[status];
    check(end, 'a call ends as documented', `${handler.name} through ${node.name}: ${status} ${text}`);
    this.ended.push({ ...call, end, text });
    if (end === 'returned') check(text === path, 'a call gets its own result', `${path}: ${text}`);
    if (end !== 'refused') return;
    check(!this.#started.has(path), 'a refused call never starts', `${path}: ${text}`);
    this.#refused.add(path);
  }
}
