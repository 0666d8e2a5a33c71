/** Decides when a certificate is ordered, and what users are told of it. Pure. */
import { type Certificate, renewalAtMs, type ServedName } from '../../../protocols/schema/certificate.ts';
import { type BackOffRange, backOff } from '../../base/lib/back-off.ts';
import { formatIso } from '../../base/lib/format.ts';
import { selectByWeight, type Weights } from '../../base/lib/tenant-shares.ts';

/** Let's Encrypt allows five failed validations of a name at once, and one more every twelve minutes. */
export const RETRY: BackOffRange = { firstMs: 60_000, longestMs: 6 * 3_600_000 };
/** A renewal has weeks to succeed, so its first failures are no problem yet. */
export const TOLERATED_FAILURES = 2;
/** A record without a valid certificate is kept for this long after its last change, for its back-off. */
export const KEPT_MS = 7 * 86_400_000;
const MAX_SKEW_MS = 600_000;
/**
 * Let's Encrypt issues `count` new certificates for one registered domain in `periodMs`, then one every 202 minutes.
 * A pause above `pauseMs` shows that an authority applies such a limit: a busy one asks for seconds or minutes.
 */
export const DOMAIN_LIMIT = { count: 50, periodMs: 7 * 86_400_000, pauseMs: 3_600_000 };
/** An order and its certificate are one revision each, so a record below this revision was never renewed. */
const RENEWED_REVISION = 4;

export interface Standing {
  readonly served: ServedName;
  readonly record: Certificate | undefined;
  /** Whether the certificate's key is lost, as after a restore without the cluster key. */
  readonly isKeyLost: boolean;
  /** When its domain was last added, or a node was started. Either says that the cause of a failure may be gone. */
  readonly addedAtMs: number;
}

export interface CertificateView extends ServedName {
  readonly state: 'pending' | 'valid' | 'failed' | 'expired';
  readonly expiresAtMs: number | null;
  /** Why the latest attempt has failed. */
  readonly error: string | null;
  readonly retryAtMs: number | null;
}

const issuedOf = ({ record, isKeyLost }: Standing): Certificate['issued'] =>
  isKeyLost ? null : (record?.issued ?? null);

/** A master whose clock was far ahead has left times that would hold a renewal back until then. */
export const withoutFutureTimes = (record: Certificate, nowMs: number): Certificate =>
  record.updatedAtMs > nowMs + MAX_SKEW_MS ? { ...record, failure: null, updatedAtMs: 0 } : record;

/** Returns the earliest time for the next attempt. */
export function dueAtMs(standing: Standing): number {
  const issued = issuedOf(standing);
  const failure = standing.record?.failure;
  const neededAtMs = issued === null ? 0 : renewalAtMs(issued);
  // With a clock that is far ahead, every new certificate would be due at once.
  if (!failure) return issued === null ? 0 : Math.max(neededAtMs, earliestRenewalMs(standing));
  const pauseMs = standing.addedAtMs > failure.atMs ? 0 : backOff(RETRY, failure.count - 1);
  return Math.max(neededAtMs, failure.atMs + pauseMs, failure.notBeforeMs);
}

function earliestRenewalMs({ record }: Standing): number {
  if (!record?.issued || record.orderUrl !== null) return 0;
  return record.updatedAtMs + (record.issued.validToMs - record.issued.validFromMs) / 10;
}

/** Renewals go first, and names that keep failing last. */
export const byUrgency = (left: Standing, right: Standing): number =>
  Number(issuedOf(left) === null) - Number(issuedOf(right) === null) ||
  (left.record?.failure?.count ?? 0) - (right.record?.failure?.count ?? 0);

/** Whether an attempt counts against its tenant's share of the authority's limits. A first renewal does not. */
export const isCharged = (standing: Standing): boolean =>
  issuedOf(standing) === null || Boolean(standing.record?.failure);

/**
 * Whether a function URL must leave the next new certificate of the function domain to other tenants. Tenants have
 * shares only after the authority has shown a limit, because it has none for a public suffix, and raises it on request.
 * @param records those of the same authority
 */
export function exceedsDomainShare(
  { served, record }: Standing,
  records: readonly Certificate[],
  weights: Weights,
  nowMs: number,
): boolean {
  if (served.kind !== 'function_url' || record?.issued) return false;
  const { count, periodMs, pauseMs } = DOMAIN_LIMIT;
  const recent = records.filter(
    ({ kind, updatedAtMs }) => kind === served.kind && nowMs < updatedAtMs + periodMs,
  );
  if (!recent.some(({ failure }) => failure && failure.notBeforeMs > failure.atMs + pauseMs)) return false;
  const granted = recent.filter(({ issued, revision }) => issued !== null && revision < RENEWED_REVISION);
  return !selectByWeight([...granted, served], count, ({ tenant }) => tenant, weights).includes(served);
}

export const isObsolete = ({ issued, updatedAtMs }: Certificate, nowMs: number): boolean =>
  nowMs >= (issued?.validToMs ?? 0) && nowMs >= updatedAtMs + KEPT_MS;

/** @param delay why the master does not order a certificate that is due, if it does not */
export function viewOf(standing: Standing, delay: string | null, nowMs: number): CertificateView {
  const { name, kind, tenant } = standing.served;
  const issued = issuedOf(standing);
  const failure = standing.record?.failure ?? null;
  const isAskedAgain = failure !== null && standing.addedAtMs > failure.atMs && nowMs >= failure.notBeforeMs;
  const error = delay ?? (isAskedAgain ? null : (failure?.message ?? null));
  const withoutOne = error === null ? 'pending' : 'failed';
  return {
    name,
    kind,
    tenant,
    state: issued === null ? withoutOne : nowMs < issued.validToMs ? 'valid' : 'expired',
    expiresAtMs: issued?.validToMs ?? null,
    error,
    retryAtMs: error === null || delay !== null ? null : dueAtMs(standing),
  };
}

/** Describes a certificate that visitors cannot use, or soon will not be able to. Null for any other. */
export function troubleOf(standing: Standing, view: CertificateView, nowMs: number): string | null {
  const issued = issuedOf(standing);
  if (issued === null) return view.error && `it cannot be obtained: ${view.error}`;
  const isLate = nowMs >= (renewalAtMs(issued) + issued.validToMs) / 2;
  if (!isLate && (standing.record?.failure?.count ?? 0) <= TOLERATED_FAILURES) return null;
  const end = `${view.state === 'expired' ? 'expired' : 'expires'} at ${formatIso(issued.validToMs)}`;
  return `it ${end}, and has not been renewed${view.error === null ? '' : `: ${view.error}`}`;
}
