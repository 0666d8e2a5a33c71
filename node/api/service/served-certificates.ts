/**
 * The certificates of a node with `--https`. It gives its gateways those that the replicated state has, which needs no
 * master, and tells the master which names lack one. Custom domains and the API are asked for at once. A function URL
 * is asked for at its first visit, because many are never visited, and authorities limit the certificates of a domain.
 */
import { hkdfSync, randomBytes } from 'node:crypto';
import {
  KEY,
  MAX_WANTED_NAMES,
  renewalAtMs,
  type ServedName,
} from '../../../protocols/schema/certificate.ts';
import { functionOfHost } from '../../../protocols/schema/function-url.ts';
import { type Answer, conflict, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import { DEFAULT_TENANT, topTenantOf } from '../../../protocols/schema/tenant.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import { TICKET_KEY_BYTES } from '../../base/net/session-tickets.ts';
import type { KeyRing } from '../../base/secrets/key-ring.ts';
import { ownerOfCertificate } from '../../base/secrets/sealing.ts';
import type { KeyPair } from '../../calls/entries/lookups.ts';
import type { Consensus } from '../../cluster/consensus/types.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { openSecrets } from '../../master/access/secret-service.ts';
import { ASK_MS } from '../../master/certificates/certificate-service.ts';

/** How long a function URL's first visit waits for its certificate, and a challenge for a new account. */
export const WAIT_MS = 12_000;
/** How long a handshake waits for another name's first certificate. It may be the authority's, which waits 5 s or more. */
export const SHORT_WAIT_MS = 4_000;
/** A stolen ticket key reveals the TLS 1.2 sessions of at most this period. */
export const TICKET_KEY_MS = 6 * 3_600_000;
const POLL_MS = 100;
/** The longest time between reviews, which bounds the effect of a clock that is set. */
const IDLE_MS = 600_000;

export interface ServedCertificatesOptions {
  readonly directory: string;
  readonly apiDomain: string | null;
  /** Null unless function URLs have public names. */
  readonly functionDomain: string | null;
}

export interface ServedCertificatesDependencies {
  readonly stateStore: Pick<StateStore, 'certificates' | 'acmeAccounts' | 'member'> & {
    readonly domains: Pick<StateStore['domains'], 'all' | 'named'>;
  };
  readonly keys: Pick<KeyRing, 'key'>;
  /** Whether a request for a custom domain or a function URL would reach a function. */
  readonly isServed: (name: string) => Promise<boolean>;
  /** Calls the listener when the names, the certificates or the master may have changed. */
  readonly onChange: (listener: () => void) => Cancel;
  readonly consensus: Pick<Consensus<unknown>, 'status'>;
  readonly mesh: Pick<Mesh, 'id' | 'call'>;
  readonly clock: Clock;
}

export class ServedCertificates {
  readonly #options: ServedCertificatesOptions;
  readonly #deps: ServedCertificatesDependencies;
  /** The function URLs that were visited, until the state has a record of them. */
  readonly #visited = new Set<string>();
  #stopWatching: Cancel | null = null;
  #next: { readonly atMs: number; readonly cancel: Cancel } | null = null;
  #hasAsked = false;
  #tickets: { readonly secret: Uint8Array; readonly untilMs: number } | null = null;
  readonly #startedAtMs: number;

  constructor(options: ServedCertificatesOptions, dependencies: ServedCertificatesDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#startedAtMs = dependencies.clock.monotonicMs();
  }

  start(): void {
    this.#stopWatching = this.#deps.onChange(() => this.#reviewIn(POLL_MS));
    this.#reviewIn(0);
  }

  stop(): void {
    this.#stopWatching?.();
    this.#stopWatching = null;
    this.#next?.cancel();
  }

  get healthWarning(): string | null {
    const { stateStore, mesh } = this.#deps;
    return stateStore.member(mesh.id)?.mayVote === false
      ? 'it cannot serve HTTPS, because a worker-only member gets no private keys: use --https on other nodes'
      : null;
  }

  /**
   * Waits for the first certificate of a name that is served, and fails with CONFLICT if there is still none. It also
   * returns an expired one, which browsers explain.
   */
  async keyPair(name: string): Promise<Answer<KeyPair>> {
    const { stateStore } = this.#deps;
    const record = () => stateStore.certificates.get({ directory: this.#options.directory, name });
    const served = this.#open(name) === null && this.healthWarning === null && (await this.#find(name));
    if (served) {
      if (served.kind === 'function_url') this.#visited.add(name);
      if (!record()) this.#reviewIn(POLL_MS);
      const waitMs = served.kind === 'function_url' ? WAIT_MS : SHORT_WAIT_MS;
      await this.#until(() => Boolean(record()?.issued ?? record()?.failure), waitMs);
    }
    const pair = this.#open(name);
    if (pair !== null) return succeed({ ...pair, ticketKeys: this.#ticketKeysOf(pair.cert) });
    return served
      ? conflict('this host name has no certificate yet')
      : notFound('this host name is not served');
  }

  /**
   * See `AcmeAccount.thumbprint`. The authority's request can arrive before this node has applied a new account.
   * @param name if given, the thumbprint is returned only while this host name may have an order
   */
  async thumbprint(name?: string): Promise<Answer<string>> {
    if (name !== undefined && !this.#mayHaveOrder(name)) return notFound('this host name has no order');
    const { acmeAccounts } = this.#deps.stateStore;
    const account = () => acmeAccounts.get(this.#options) ?? acmeAccounts.all()[0];
    if (this.#hasAsked) await this.#until(() => account() !== undefined, WAIT_MS);
    const thumbprint = account()?.thumbprint;
    return thumbprint === undefined ? notFound('no certificate has been ordered') : succeed(thumbprint);
  }

  /** A certificate that is due counts too, because this node may not have applied its order yet. */
  #mayHaveOrder(name: string): boolean {
    const { stateStore, clock } = this.#deps;
    const { certificates, acmeAccounts } = stateStore;
    const issued = certificates.get({ directory: this.#options.directory, name })?.issued;
    if (!issued || renewalAtMs(issued) <= clock.nowMs()) return true;
    return acmeAccounts.all().some(({ directory }) => certificates.get({ directory, name })?.orderUrl);
  }

  #ticketKeysOf(cert: string): Uint8Array {
    const nowMs = this.#deps.clock.monotonicMs();
    if (this.#tickets === null || nowMs >= this.#tickets.untilMs)
      this.#tickets = { secret: randomBytes(32), untilMs: nowMs + TICKET_KEY_MS };
    return new Uint8Array(
      hkdfSync('sha256', this.#tickets.secret, cert, 'session tickets', TICKET_KEY_BYTES),
    );
  }

  async #until(isDone: () => boolean, waitMs: number): Promise<void> {
    for (let waitedMs = 0; waitedMs < waitMs && this.#stopWatching !== null && !isDone(); waitedMs += POLL_MS)
      await pause(this.#deps.clock, POLL_MS);
  }

  #open(name: string): Pick<KeyPair, 'cert' | 'key'> | null {
    const record = this.#deps.stateStore.certificates.get({ directory: this.#options.directory, name });
    if (!record?.issued) return null;
    const sealed = record.secrets.filter((each) => each.name === KEY);
    const opened = openSecrets(this.#deps.keys, ownerOfCertificate(record), sealed);
    const key = opened.ok ? opened.value[0] : undefined;
    return key === undefined ? null : { cert: record.issued.chain, key: Buffer.from(key.value).toString() };
  }

  /** Returns null for a name that this node does not serve over HTTPS. */
  async #find(name: string): Promise<ServedName | null> {
    const { apiDomain, functionDomain } = this.#options;
    if (name === apiDomain) return { name, kind: 'api', tenant: DEFAULT_TENANT };
    const target = functionDomain === null ? null : functionOfHost(name, functionDomain);
    const tenant = (target ?? this.#deps.stateStore.domains.named(name))?.tenant;
    if (tenant === undefined || !(await this.#deps.isServed(name))) return null;
    return { name, kind: target === null ? 'domain' : 'function_url', tenant };
  }

  #reviewIn(delayMs: number): void {
    const { clock } = this.#deps;
    const atMs = clock.monotonicMs() + delayMs;
    if (this.#stopWatching === null || (this.#next !== null && this.#next.atMs <= atMs)) return;
    this.#next?.cancel();
    this.#next = { atMs, cancel: clock.after(delayMs, () => void this.#review()) };
  }

  async #review(): Promise<void> {
    const { consensus, mesh, clock } = this.#deps;
    this.#next = null;
    const { lacking, nextRenewalMs } = this.#survey();
    const found = await Promise.all(lacking.map((name) => this.#find(name)));
    for (const [index, name] of lacking.entries()) if (found[index] === null) this.#visited.delete(name);
    const names = inTurnsOfTenants(found.flatMap((each) => each ?? [])).slice(0, MAX_WANTED_NAMES);
    // A name can also be unserved only because this node has no current state yet.
    const idleMs = Math.min(lacking.length > 0 ? 12 * ASK_MS : IDLE_MS, nextRenewalMs - clock.nowMs());
    this.#reviewIn(names.length > 0 ? ASK_MS : Math.max(POLL_MS, idleMs));
    const { leader } = consensus.status();
    if (leader === null || this.healthWarning !== null || !(names.length > 0 || this.#hasAsked)) return;
    this.#hasAsked = names.length > 0;
    const upMs = Math.ceil(clock.monotonicMs() - this.#startedAtMs);
    await mesh.call(leader, { type: 'certificates-wanted', directory: this.#options.directory, names, upMs });
  }

  /** Finds the names that may need a certificate now, those that fail least first. */
  #survey(): { readonly lacking: readonly string[]; readonly nextRenewalMs: number } {
    const { stateStore, keys, clock } = this.#deps;
    const { directory, apiDomain } = this.#options;
    const failures = new Map(
      [apiDomain ?? [], stateStore.domains.all().map(({ name }) => name), [...this.#visited]]
        .flat()
        .map((name) => [name, 0]),
    );
    let nextRenewalMs = Number.POSITIVE_INFINITY;
    for (const { name, issued, secrets, failure, ...record } of stateStore.certificates.all()) {
      if (record.directory !== directory) continue;
      const keyId = secrets.find((each) => each.name === KEY)?.sealed?.keyId;
      const dueAtMs = issued && keyId && keys.key(keyId) ? renewalAtMs(issued) : 0;
      this.#visited.delete(name);
      if (dueAtMs <= clock.nowMs()) failures.set(name, failure?.count ?? 0);
      else {
        failures.delete(name);
        nextRenewalMs = Math.min(nextRenewalMs, dueAtMs);
      }
    }
    const lacking = [...failures].sort(([, left], [, right]) => left - right).map(([name]) => name);
    return { lacking, nextRenewalMs };
  }
}

/** Puts each tenant's first name before any tenant's second, so that no tenant fills a list. */
function inTurnsOfTenants(names: readonly ServedName[]): ServedName[] {
  return [...Map.groupBy(names, ({ tenant }) => topTenantOf(tenant)).values()]
    .flatMap((own) => own.map((served, turn) => ({ served, turn })))
    .sort((left, right) => left.turn - right.turn)
    .map(({ served }) => served);
}
