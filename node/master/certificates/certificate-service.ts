/**
 * Orders the certificates that nodes ask for. The nodes that serve HTTPS know the names and the authority, so the master
 * needs no setting of its own, and orders nothing that no node serves.
 */
import {
  KEY,
  keyOfCertificate,
  type ServedName,
  type WantedCertificates,
} from '../../../protocols/schema/certificate.ts';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import type { Problem } from '../../../protocols/schema/problem.ts';
import { topTenantOf } from '../../../protocols/schema/tenant.ts';
import { type Cancel, certainMs } from '../../base/lib/ports.ts';
import type { KeyRing } from '../../base/secrets/key-ring.ts';
import { TokenBucket } from '../../cluster/mesh/token-bucket.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { Issuer, type IssuerDependencies, type Wanted } from './issuer.ts';
import {
  byUrgency,
  type CertificateView,
  DOMAIN_LIMIT,
  dueAtMs,
  exceedsDomainShare,
  isCharged,
  isObsolete,
  RETRY,
  type Standing,
  troubleOf,
  viewOf,
  withoutFutureTimes,
} from './schedule.ts';

/** A node repeats its list this often. A list that is six times as old is void. */
export const ASK_MS = 5_000;
const LIST_MS = 6 * ASK_MS;
const CLEANUP_MS = 3_600_000;
/** The most attempts in progress: of all tenants, and of one. */
export const MAX_ATTEMPTS = { total: 8, ofTenant: 2 };
/** All tenants share one account, to which Let's Encrypt grants 100 orders an hour. */
export const TENANT_ORDERS = { burst: 50, perHour: 20 };
export const MAX_CERTIFICATES_PER_TENANT = 2_000;

export interface CertificateServiceDependencies extends IssuerDependencies {
  readonly stateStore: IssuerDependencies['stateStore'] & Pick<StateStore, 'domains' | 'member' | 'tenants'>;
  readonly keys: Pick<KeyRing, 'key'>;
}

export class CertificateService {
  readonly #deps: CertificateServiceDependencies;
  readonly #issuer: Issuer;
  readonly #shares: TokenBucket;
  readonly #lists = new Map<
    NodeId,
    WantedCertificates & { readonly atMs: number; readonly startedAtMs: number }
  >();
  /** The top-level tenant of each attempt in progress, by certificate. */
  readonly #attempts = new Map<string, string>();
  /** Why a certificate that is due is not ordered, and until when it is not considered. */
  readonly #delays = new Map<string, { readonly reason: string; readonly untilMs: number }>();
  readonly #stopped = new AbortController();
  readonly #startedAtMs: number;
  #stopCleanup: Cancel | null = null;

  constructor(dependencies: CertificateServiceDependencies) {
    const { burst, perHour } = TENANT_ORDERS;
    this.#deps = dependencies;
    this.#issuer = new Issuer(dependencies);
    this.#shares = new TokenBucket({ burst, perSecond: perHour / 3600 }, dependencies);
    this.#startedAtMs = dependencies.clock.monotonicMs();
  }

  start(): void {
    this.#stopCleanup = this.#deps.clock.every(CLEANUP_MS, () => void this.#deleteObsolete());
  }

  stop(): void {
    this.#stopCleanup?.();
    this.#stopped.abort();
  }

  /** Ignores a node that may not hold keys, because it cannot use a certificate. */
  want(from: NodeId, list: WantedCertificates): void {
    const { stateStore, clock } = this.#deps;
    if (!stateStore.member(from)?.mayVote) return;
    this.#lists.set(from, { ...list, atMs: clock.monotonicMs(), startedAtMs: clock.nowMs() - list.upMs });
    this.#review();
  }

  /** The certificates that are valid or wanted, one for each name. Those of removed domains are left out. */
  views(): CertificateView[] {
    const { stateStore, clock } = this.#deps;
    const valid = stateStore.certificates
      .all()
      .filter(({ issued }) => issued !== null && clock.nowMs() < issued.validToMs)
      .sort((left, right) => left.updatedAtMs - right.updatedAtMs);
    const byName = new Map([...valid, ...this.#wanted()].map((each) => [each.name, each]));
    return [...byName.values()].flatMap((each) => {
      const tenant = each.kind === 'domain' ? stateStore.domains.named(each.name)?.tenant : each.tenant;
      return tenant === undefined ? [] : this.#viewOf({ ...each, tenant });
    });
  }

  problems(): Problem[] {
    const problemOf = ({ tenant, name }: ServedName, details: string): Problem => ({
      code: 'certificate-failing',
      subject: { kind: 'certificate', tenant, name },
      details,
    });
    const wanted = this.#wanted();
    const found = wanted.flatMap((each) => {
      const details = troubleOf(this.#standingOf(each), this.#viewOf(each), this.#deps.clock.nowMs());
      return details === null ? [] : problemOf(each, details);
    });
    const unlisted = (this.#isNew ? this.#deps.stateStore.certificates.all() : []).filter(
      ({ name, failure }) => failure !== null && !wanted.some((each) => each.name === name),
    );
    return [
      ...found,
      ...unlisted.map((each) => ({ ...problemOf(each, 'its last order failed'), isTentative: true })),
    ];
  }

  /** A new master may not have every node's list yet, nor every key. */
  get #isNew(): boolean {
    return this.#deps.clock.monotonicMs() < this.#startedAtMs + LIST_MS;
  }

  #wanted(): Wanted[] {
    const wanted = new Map<string, Wanted>();
    for (const [node, { directory, names, atMs }] of this.#lists)
      if (this.#deps.clock.monotonicMs() >= atMs + LIST_MS) this.#lists.delete(node);
      else
        for (const served of names)
          wanted.set(keyOfCertificate({ ...served, directory }), { ...served, directory });
    return [...wanted.values()];
  }

  /** @param mayGetKey whether a missing key may still arrive */
  #standingOf(wanted: Wanted, mayGetKey = this.#isNew): Standing {
    const { stateStore, keys, clock } = this.#deps;
    const stored = stateStore.certificates.get(wanted);
    const record = stored && withoutFutureTimes(stored, clock.nowMs());
    const starts = [...this.#lists.values()].map(({ startedAtMs }) => startedAtMs);
    const addedAtMs = stateStore.domains.named(wanted.name)?.updatedAtMs ?? 0;
    const keyId = record?.secrets.find(({ name }) => name === KEY)?.sealed?.keyId;
    return {
      served: wanted,
      record,
      isKeyLost: keyId !== undefined && keys.key(keyId) === null && !mayGetKey,
      addedAtMs: Math.max(...[addedAtMs, ...starts].filter((atMs) => atMs <= clock.nowMs()), 0),
    };
  }

  #viewOf(wanted: Wanted): CertificateView {
    const delay = this.#delays.get(keyOfCertificate(wanted))?.reason ?? null;
    return viewOf(this.#standingOf(wanted, false), delay, this.#deps.clock.nowMs());
  }

  /** Runs whenever a list arrives or an attempt ends, so it needs no timer. */
  #review(): void {
    const { clock } = this.#deps;
    const due = this.#wanted()
      .map((wanted) => ({ ...this.#standingOf(wanted), wanted, key: keyOfCertificate(wanted) }))
      .filter((standing) => dueAtMs(standing) <= clock.nowMs())
      .sort(byUrgency);
    const dueKeys = new Set(due.map(({ key }) => key));
    for (const key of this.#delays.keys()) if (!dueKeys.has(key)) this.#delays.delete(key);
    for (const { wanted, key, ...standing } of due) {
      if (this.#stopped.signal.aborted || this.#attempts.size >= MAX_ATTEMPTS.total) return;
      const tenant = topTenantOf(wanted.tenant);
      const own = [...this.#attempts.values()].filter((each) => each === tenant).length;
      const isHeld = clock.monotonicMs() < (this.#delays.get(key)?.untilMs ?? 0);
      if (isHeld || this.#attempts.has(key) || own >= MAX_ATTEMPTS.ofTenant) continue;
      const reason = this.#charge(tenant, wanted.directory, standing);
      if (reason === null) void this.#attempt(wanted, key, tenant);
      else this.#delay(key, reason);
    }
  }

  /** Counts an attempt against its tenant's share, or returns why it must wait. */
  #charge(tenant: string, directory: string, standing: Standing): string | null {
    if (!isCharged(standing)) return null;
    const { burst, perHour } = TENANT_ORDERS;
    const { certificates, tenants } = this.#deps.stateStore;
    const records = standing.record ? [] : certificates.all();
    if (records.filter((each) => topTenantOf(each.tenant) === tenant).length >= MAX_CERTIFICATES_PER_TENANT)
      return `tenant ${tenant} has ${MAX_CERTIFICATES_PER_TENANT} certificates, the limit; unused ones go when they expire`;
    const ofAuthority = certificates.all().filter((each) => each.directory === directory);
    if (tenants.areSeveral && exceedsDomainShare(standing, ofAuthority, tenants, this.#deps.clock.nowMs()))
      return `tenant ${tenant} has used its share of the ${DOMAIN_LIMIT.count} new certificates a week for function URLs; wait, or add a custom domain`;
    return this.#shares.take(tenant)
      ? null
      : `tenant ${tenant} has used its ${burst} orders, and gets ${perHour} more each hour`;
  }

  #delay(key: string, reason: string): void {
    this.#delays.set(key, { reason, untilMs: this.#deps.clock.monotonicMs() + RETRY.firstMs });
  }

  async #attempt(wanted: Wanted, key: string, tenant: string): Promise<void> {
    this.#attempts.set(key, tenant);
    this.#delays.delete(key);
    await this.#issuer.attempt(wanted, this.#stopped.signal).catch(({ message }: Error) => {
      this.#delay(key, message);
    });
    this.#attempts.delete(key);
    this.#review();
  }

  async #deleteObsolete(): Promise<void> {
    const { stateStore, propose, clock } = this.#deps;
    const wanted = new Set(this.#wanted().map(keyOfCertificate));
    for (const record of stateStore.certificates.all()) {
      const { directory, name, revision } = record;
      if (isObsolete(record, certainMs(clock)) && !wanted.has(keyOfCertificate(record)))
        await propose({ type: 'certificate-delete', directory, name, revision });
    }
  }
}
