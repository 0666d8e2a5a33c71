/**
 * Records the requests and the executions of a seed. What should execute follows from the requests and the manual, and
 * not from the cluster's state, so that a fault of the product does not change the expectation too.
 */
import type { Row } from '../../../../../node/cluster/state/snapshot.ts';
import type { Reply } from '../../caller.ts';
import type { Execution } from '../../ports/process.ts';
import type { World } from '../../world.ts';
import { HOG } from '../draw.ts';
import type { Request } from '../routes.ts';
import { rowsOf } from '../rows.ts';
import { Bindings } from './bindings.ts';
import { type Order, ordersOf } from './orders.ts';
import { nameIn, type Sent, type Span } from './sent.ts';
import { StoredSecrets } from './stored-secrets.ts';
import { Versions } from './versions.ts';

export interface Seen extends Execution {
  readonly at: number;
  /** When its durable run was created, if it has one. */
  readonly createdAt: number | undefined;
}

export interface Sender {
  readonly tenant: string;
  readonly mayOperate: boolean;
}

/** What the ledger needs to know of the session. */
interface Surroundings {
  readonly isUnsettled: boolean;
  readonly state: { readonly rows: readonly Row[] };
}

/** These are refused before they reach the master. After another refusal, a fault may hide a first attempt. */
const NEVER_STARTED = [400, 401, 403];
const TICK = 1 / 1024;

export class Ledger {
  readonly restores: number[] = [];
  readonly versions = new Versions(this.restores);
  readonly bindings = new Bindings(this.restores);
  readonly secrets = new StoredSecrets(this.restores);
  readonly requests: Sent[] = [];
  /** By stamp. A request that is sent again has the same one. */
  readonly orders = new Map<string | undefined, Order[]>();
  readonly executions: Seen[] = [];
  /** The last moment at which a fault was known to last. */
  faultAt = 0;
  readonly #world: World;
  readonly #session: Surroundings;
  readonly #open: Span[] = [];
  #last = 0;
  #calmAt = 0;

  constructor(world: World, session: Surroundings) {
    this.#world = world;
    this.#session = session;
    world.onExecution = (execution) => {
      const stores = world.nodes.filter(({ isUp }) => isUp).map(({ parts }) => parts.stateStore);
      const run = stores.map((store) => store.run(execution.id ?? '')).find(Boolean);
      this.executions.push({ ...execution, at: this.now(), createdAt: run?.spec.createdAtMs });
    };
  }

  now(): number {
    this.#last = Math.max(this.#last + TICK, this.#world.time.nowMs());
    if (this.#session.isUnsettled) this.faultAt = this.#last;
    else if (this.#open.length === 0) this.#calmAt = this.#last;
    return this.#last;
  }

  /** Records a request while `send` sends it. */
  async record(sender: Sender, request: Request, send: () => Promise<Reply>): Promise<Reply> {
    const { route, path, headers = {} } = request;
    const body = request.meaning ?? request.body;
    if (/^GET \//.test(route)) return send();
    const words = path.replace(/\?.*/, '').split('/').slice(1).map(decodeURIComponent);
    const owner = this.#ownerOf(Object(body).task_id ?? words[1]);
    const from = this.now();
    const seenFrom = this.#calmAt;
    const reply = await send();
    const span = { from, until: this.now() };
    const { status } = reply;
    const isClear = status >= 400 && status < 500 && (this.faultAt < from || NEVER_STARTED.includes(status));
    const hasThrown = status === 422 && route.endsWith('/invoke');
    const fate = (status >= 200 && status < 300) || hasThrown ? 'accepted' : isClear ? 'refused' : 'unknown';
    const sent = {
      ...sender,
      route,
      path,
      words,
      headers,
      body,
      reply,
      fate,
      span,
      seenFrom,
      owner,
    } as const;
    const orders = ordersOf(sent);
    if (fate === 'unknown' && !orders.some(({ kind }) => kind === 'call')) {
      span.until = Infinity;
      this.#open.push(span);
    }
    this.requests.push(sent);
    this.versions.take(sent);
    this.secrets.take(sent);
    // The hog's thousand objects never execute.
    if (sender.tenant !== HOG) this.bindings.take(sent);
    for (const order of orders) this.orders.getOrInsert(order.stamp, []).push(order);
    return reply;
  }

  /** Call this when no earlier request can take effect any more. */
  settle(): void {
    const now = this.now();
    for (const span of this.#open.splice(0)) span.until = now;
  }

  /** The requests to these routes that may have taken effect within `span`. */
  sentDuring(routes: RegExp, { from, until }: Span): Sent[] {
    return this.requests.filter(
      ({ route, fate, span }) =>
        fate !== 'refused' && span.until >= from && span.from <= until && routes.test(route),
    );
  }

  #ownerOf(id: string | undefined): Sent['owner'] {
    if (!/^[0-9a-f]{32}$/.test(id ?? '')) return undefined;
    const { rows } = this.#session.state;
    const task = rowsOf(rows, 'task').find((row) => row.task.id === id)?.task;
    const array = rowsOf(rows, 'array').find((row) => row.header.spec.id === id)?.header.spec;
    if (task) return { tenant: task.tenant ?? 'default', name: task.name };
    return array && { tenant: array.tenant ?? 'default', name: nameIn(array.functionName) };
  }
}
