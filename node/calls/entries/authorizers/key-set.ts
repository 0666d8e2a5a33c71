/** Reads the keys of a JWK Set that can verify signatures. RFC 7517, section 5, says to ignore all others. Pure. */
import { RSA_ALGORITHMS } from '../../../../protocols/schema/authorizer.ts';

/** The public members of a key. A key without an id has the `kid` "". */
export type SigningKey = Readonly<Record<string, string>>;

/** RFC 7518, section 3.3. */
const MIN_RSA_BITS = 2048;
const MEMBERS: ReadonlyMap<unknown, readonly string[]> = new Map([
  ['RSA', ['kty', 'n', 'e']],
  ['EC', ['kty', 'crv', 'x', 'y']],
  ['OKP', ['kty', 'crv', 'x']],
]);
const CURVE_ALGORITHMS: ReadonlyMap<unknown, readonly string[]> = new Map([
  ['P-256', ['ES256']],
  ['P-384', ['ES384']],
  ['P-521', ['ES512']],
  ['Ed25519', ['EdDSA', 'Ed25519']],
]);

export function algorithmsOf({ kty, crv, alg }: SigningKey): readonly string[] {
  const ofType: readonly string[] = kty === 'RSA' ? RSA_ALGORITHMS : (CURVE_ALGORITHMS.get(crv) ?? []);
  return ofType.filter((each) => alg === undefined || each === alg);
}

export const signingKeysIn = (entries: readonly unknown[]): readonly SigningKey[] =>
  entries.map((entry) => signingKeyOf(Object(entry))).filter((key) => key !== null);

/** Providers write an absent member also as null, "" or []. */
function signingKeyOf(entry: Readonly<Record<string, unknown>>): SigningKey | null {
  const { kty, kid, use, alg, key_ops: operations } = entry;
  const members = MEMBERS.get(kty)?.concat(alg ? 'alg' : []);
  if (!members?.every((name) => typeof entry[name] === 'string')) return null;
  if (kty === 'RSA' && Buffer.byteLength(String(entry.n), 'base64') < MIN_RSA_BITS / 8) return null;
  const uses = [operations || []].flat();
  if ((use && use !== 'sig') || (uses.length > 0 && !uses.includes('verify'))) return null;
  const key = {
    ...Object.fromEntries(members.map((name) => [name, String(entry[name])])),
    kid: keyIdOf(kid),
  };
  return algorithmsOf(key).length > 0 ? key : null;
}

export const keyIdOf = (kid: unknown): string =>
  typeof kid === 'string' || typeof kid === 'number' ? String(kid) : '';

/** If no key of the set has an id, each one stands for any id. */
export const keysWithId = (keys: readonly SigningKey[], kid: string): readonly SigningKey[] =>
  keys.every((key) => key.kid === '')
    ? keys.map((key) => ({ ...key, kid }))
    : keys.filter((key) => key.kid === kid);
