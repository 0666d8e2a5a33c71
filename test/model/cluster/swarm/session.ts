import { includes } from '../../../../node/calls/http/principal.ts';
import { decodeRows, type Row } from '../../../../node/cluster/state/snapshot.ts';
import { isWithin, lineageOf } from '../../../../protocols/schema/tenant.ts';
import type { Scope } from '../../../../protocols/schema/token.ts';
import { SCOPE_OF } from '../../../unit/node/api/rest/routes.ts';
import { Violation } from '../../simulation/checker.ts';
import type { Prng } from '../../simulation/prng.ts';
import type { Reply } from '../caller.ts';
import type { SimulatedCluster } from '../cluster.ts';
import type { LogLine, SimulatedNode } from '../node.ts';
import { checkAliasIsGone, checkDomainTargets, checkFunctionIsGone, checkTenantIsGone } from './deletions.ts';
import { ALL_TENANTS, Draw, markOf, PRIVATE, STAGES } from './draw.ts';
import { ExecutionChecks } from './executions.ts';
import { brief, expect } from './expect.ts';
import { Ledger } from './ledger/ledger.ts';
import { type Request, requestOf } from './routes.ts';
import { changesOf, rowsOf, type Settings, settingsOf } from './rows.ts';
import { checkSchema } from './schemas.ts';

export interface Actor {
  readonly scope: Scope;
  /** The tenant that the token is bound to. */
  readonly bound: string | null;
  readonly actsFor: string;
}

export interface Exchange {
  readonly request: Request;
  readonly reply: Reply;
}

/** These ask a person to act, after a fault that the swarm has injected. Any other error is a fault of a node. */
const EXPECTED_ERRORS =
  /^(backup failed|volumes are not restored|run given up|the disk of|this node was removed)/;

/** These may wait for as long as no node takes their run. Any other request must be answered. */
const WAITS_FOR_RUN = /^(POST|PATCH|PUT) \/(functions|projects|controller)/;
const PATIENCE_MS = 20_000;

export const operatorFor = (actsFor = 'default'): Actor => ({ scope: 'admin', bound: null, actsFor });

export class Session {
  cluster: SimulatedCluster;
  /** Whether an injected fault lasts, or a request may still take effect. Changes are then not attributed. */
  isUnsettled = false;
  /** The requests that were left to race since the cluster last settled. */
  readonly overlapping: Promise<unknown>[] = [];
  hasGoneBack = false;
  /** The state after the last restore, and how many requests the outside world had received by then. */
  restored: { readonly rows: readonly Row[]; readonly posts: number } = { rows: [], posts: 0 };
  resticFault: { readonly command: string; readonly text: string } | null = null;
  onExchange: (exchange: Exchange) => void = () => {};
  readonly trace: (line: string) => void;
  readonly ledger: Ledger;
  readonly executions: ExecutionChecks;
  readonly #tokens = new Map<string, string>();
  /** How often each tenant was deleted. */
  readonly #generations = new Map<string, number>();
  /** The marks of each tenant's deleted sub-tenants, whose finished runs it may still read. */
  readonly #formerMarks = new Map<string, string[]>();
  #seen: { readonly at: string; readonly rows: readonly Row[]; readonly settings: Settings } | null = null;
  #tenant = '';
  #error: LogLine | null = null;

  constructor(cluster: SimulatedCluster, trace: (line: string) => void) {
    this.cluster = cluster;
    this.trace = trace;
    this.ledger = new Ledger(cluster.world, this);
    this.executions = new ExecutionChecks(this.ledger);
    cluster.world.onLog = (line) => {
      if (line.level === 'error' && !EXPECTED_ERRORS.test(line.message)) this.#error ??= line;
    };
  }

  /** The most advanced state of any node, after its way through a snapshot. */
  get state(): { readonly rows: readonly Row[]; readonly settings: Settings } {
    const appliedBy = (node: SimulatedNode): number => node.parts.consensus.status().appliedIndex;
    const [node] = this.cluster.up.sort((a, b) => appliedBy(b) - appliedBy(a));
    const at = node && `${node.id} ${appliedBy(node)}`;
    if (node && at && this.#seen?.at !== at) {
      const rows = [...node.parts.stateStore.snapshot()].flatMap(decodeRows);
      this.#seen = { at, rows, settings: settingsOf(rows) };
    }
    return this.#seen ?? { rows: [], settings: new Map() };
  }

  /** @param wanted the tenant to act for. By default, it is drawn */
  drawFor(random: Prng, wanted?: string): Draw {
    const { rows } = this.state;
    const tenants = [...new Set(['default', ...rowsOf(rows, 'tenant').map((row) => row.tenant.name)])];
    // Most steps act for the previous step's tenant, whose objects they then meet.
    if (!wanted && (!tenants.includes(this.#tenant) || random.chance(0.15)))
      this.#tenant = random.pick(tenants);
    const tenant = wanted ?? this.#tenant;
    return new Draw(random, tenant, this.markOf(tenant), rows);
  }

  /** Lets a tenant see the names of another, whose code or secrets it gets. */
  share(from: string, to: string): void {
    for (const each of lineageOf(to)) this.#formerMarks.getOrInsert(each, []).push(this.markOf(from));
  }

  markOf(tenant: string): string {
    return markOf(tenant, this.#generations.get(tenant) ?? 0);
  }

  /** A restored cluster may have earlier tokens, and tenants of earlier generations. */
  continueWith(cluster: SimulatedCluster): void {
    this.cluster = cluster;
    this.#tokens.clear();
    this.#generations.clear();
    this.hasGoneBack = true;
    this.restored = { rows: this.state.rows, posts: cluster.world.outside.posts.length };
  }

  checkNodes(): void {
    const [failure] = this.cluster.world.failures;
    if (failure instanceof Violation) throw failure;
    expect(failure === undefined, 'no node throws', String(Object(failure).stack ?? failure));
    const { node, message, fields } = this.#error ?? {};
    const cause = Object(fields?.err ?? fields?.error).stack ?? JSON.stringify(fields);
    expect(this.#error === null, 'no node throws', `${node}: ${message}: ${cause}`);
  }

  /** Lets the following steps, and their faults, race with `request`. */
  overlap(request: Promise<unknown>): void {
    this.isUnsettled = true;
    this.overlapping.push(request.catch((error) => this.cluster.world.fail(error)));
  }

  /** Sends a request for `route` as an operator, with the path's parameters in their order. */
  operate(tenant: string, route: string, words: readonly string[] = [], body?: object): Promise<Reply> {
    return this.send(operatorFor(tenant), requestOf(route, words, body));
  }

  async send(actor: Actor, request: Request, via = this.#reachable()): Promise<Reply> {
    const { route, path, body, headers } = request;
    const [method = ''] = route.split(' ');
    const token = await this.#tokenOf(actor, via);
    const before = this.state.settings;
    const patienceMs = WAITS_FOR_RUN.test(route) ? PATIENCE_MS : undefined;
    const sender = { tenant: actor.actsFor, mayOperate: includes(actor.scope, 'operate') };
    const reply = await this.ledger.record(sender, request, () =>
      via.as({ token, actsFor: actor.actsFor, patienceMs }).request(method, path, body, headers),
    );
    const { status, text } = reply;
    const who = `${actor.scope}${actor.bound ? ` of ${actor.bound}` : ''} for ${actor.actsFor}`;
    const sent = typeof body === 'object' ? JSON.stringify(body) : '';
    const what = `${method} ${path} ${brief(sent, 500)} as ${who}: ${status}${status >= 300 ? ` ${text}` : ''}`;
    this.trace(what);
    if (status === 401) this.#tokens.delete(`${actor.scope} ${actor.bound}`);
    if (status === 0 || status >= 500) this.isUnsettled = true;
    this.checkNodes();
    expect(reply.json?.code !== 'INTERNAL', 'no node throws', what);
    checkSchema(route, reply);
    this.#checkNames(actor, `${path} ${sent}`, text, what);
    const needed = SCOPE_OF[route] ?? 'admin';
    const isAllowed = needed === 'anyone' || needed === 'probe' || includes(actor.scope, needed);
    const isDone = status >= 200 && status < 300;
    expect(isAllowed || !isDone, 'a request stays within its scope', what);
    if (!this.isUnsettled) this.#checkChanges(actor, before, isDone && method !== 'GET', what);
    if (isDone && method === 'DELETE') this.#onDeleted(actor.actsFor, request, reply);
    this.onExchange({ request, reply });
    return reply;
  }

  /** Sends a request as an operator. Only the ledger sees it, because the other checks read the whole state. */
  sendUnchecked(tenant: string, request: Request): Promise<Reply> {
    const [method = ''] = request.route.split(' ');
    const api = this.cluster.first.as({ actsFor: tenant });
    return this.ledger.record({ tenant, mayOperate: true }, request, () =>
      api.request(method, request.path, request.body),
    );
  }

  #onDeleted(tenant: string, { route, path }: Request, reply: Reply): void {
    const [, , name = '', , alias] = path.split('/').map(decodeURIComponent);
    const isStage = route === 'DELETE /stages/{tenant}' && !reply.json.kept_volumes.length;
    const isTenant = isStage || (route === 'DELETE /tenants/{name}' && name !== 'default');
    if (isTenant) {
      for (const above of lineageOf(name)) this.#formerMarks.getOrInsert(above, []).push(this.markOf(name));
      this.#formerMarks.delete(name);
      this.#generations.set(name, (this.#generations.get(name) ?? 0) + 1);
    }
    if (this.overlapping.length > 0) return;
    const { rows } = this.state;
    checkDomainTargets(rows);
    if (isTenant) checkTenantIsGone(rows, name);
    if (route === 'DELETE /functions/{name}') checkFunctionIsGone(rows, tenant, name);
    if (route.endsWith('/aliases/{alias}')) checkAliasIsGone(rows, tenant, `${name}@${alias}`);
  }

  #reachable(): SimulatedNode {
    const { up, first, world } = this.cluster;
    const running = up.filter(({ clock }) => !clock.isPaused);
    return running.length > 0 ? world.random.pick(running) : first;
  }

  /** Creates a token when it is first needed. Without one, the request is anonymous. */
  async #tokenOf({ scope, bound }: Actor, via: SimulatedNode): Promise<string | null> {
    if (scope === 'admin' && bound === null) return via.apiToken;
    const key = `${scope} ${bound}`;
    if (!this.#tokens.has(key)) {
      const wanted = { kind: 'api', scope, name: 'swarm', ...(bound && { tenant: bound }) };
      const { json, status } = await via.api.request('POST', '/tokens', wanted);
      if (status === 201) this.#tokens.set(key, json.token);
      else if (status === 0 || status >= 500) this.isUnsettled = true;
    }
    return this.#tokens.get(key) ?? null;
  }

  #checkNames({ bound }: Actor, sent: string, text: string, what: string): void {
    if (bound === null || this.hasGoneBack) return;
    const allowed = ALL_TENANTS.filter((each) => isWithin(each, bound)).map((each) => this.markOf(each));
    // A preview's function can print the secret that all previews share.
    if (STAGES[bound]) allowed.push(this.markOf(bound.replace(/\.[^.]*$/, '')));
    allowed.push(...(this.#formerMarks.get(bound) ?? []));
    for (const { 0: name, 1: mark = '', index } of text.matchAll(PRIVATE))
      expect(
        allowed.includes(mark) || sent.includes(name),
        "no tenant sees another's names",
        `${what} has …${text.slice(Math.max(0, index - 200), index + 100)}…`,
      );
  }

  #checkChanges({ scope, bound }: Actor, before: Settings, mayChange: boolean, what: string): void {
    for (const change of changesOf(before, this.state.settings)) {
      const detail = `${change.key} was changed by ${what}`;
      // A release command may have written to it, so a deploy that fails keeps its new volume, and says so.
      const isAnnounced = change.key.startsWith('volume ') && what.includes('created the volume');
      expect(mayChange || isAnnounced, 'a refused request changes nothing', detail);
      const isOwn = bound === null || (change.tenant !== null && isWithin(change.tenant, bound));
      // The deletion of a stage takes everything in it.
      const isOfStage = what.startsWith(`DELETE /stages/${change.tenant} `);
      const isPreview = STAGES[change.tenant ?? ''] !== undefined;
      const usual = isOfStage ? 'operate' : change.scope;
      const needed = isPreview && usual === 'operate' ? 'deploy' : usual;
      expect(isOwn && includes(scope, needed), 'a request stays within its scope', detail);
    }
  }
}
