/** Finds, at a deploy, the JWT authorizers that could admit nobody. */
import { type Authorizer, RSA_ALGORITHMS } from '../../../../protocols/schema/authorizer.ts';
import { algorithmsOf } from './key-set.ts';
import type { SigningKeys } from './signing-keys.ts';

/** Bounds the requests that one deploy causes. */
const MAX_CHECKED = 20;

export async function providerWarnings(
  authorizers: readonly Authorizer[] | undefined,
  keys: Pick<SigningKeys, 'current'>,
  tenant: string,
): Promise<string[]> {
  const all = (authorizers ?? []).flatMap(
    (each) => each.issuers?.map((issuer) => ({ ...each, issuer })) ?? [],
  );
  const warnings = await Promise.all(
    all.slice(0, MAX_CHECKED).map(async ({ name, issuer, jwksUri, algorithms = RSA_ALGORITHMS }) => {
      const subject = `the authorizer ${name} cannot verify tokens of ${issuer}`;
      const found = await keys.current({ tenant, issuer, jwksUri });
      if (!found.ok) return `${subject}: ${found.error}`;
      const offered = new Set(found.value.flatMap(algorithmsOf));
      if (offered.size === 0)
        return `${subject}: its key set has no signing key that is supported; RSA needs 2048 bits`;
      if (algorithms.some((each) => offered.has(each))) return [];
      return `${subject}: its keys are for ${[...offered].join(', ')}; add that to "algorithms"`;
    }),
  );
  if (all.length > MAX_CHECKED)
    warnings.push(`only the first ${MAX_CHECKED} of ${all.length} issuers were checked`);
  return warnings.flat();
}
