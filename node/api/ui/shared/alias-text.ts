/** Describes aliases and formats figures for comparing versions, for the CLI and the dashboard. */

interface Split {
  readonly version: number;
  readonly follows_latest: boolean;
  readonly canary: { readonly version: number; readonly weight: number } | null;
}

/** Formats the traffic weight of an alias. Rounding removes floating-point noise such as 7.000000000000001. */
export const formatWeight = (weight: number): string => `${Number((100 * weight).toPrecision(10))}%`;

export function describeSplit({ version, follows_latest, canary }: Split): string {
  if (follows_latest) return `the newest version (${version})`;
  if (canary === null) return `version ${version}`;
  return `version ${version} (${formatWeight(1 - canary.weight)}), version ${canary.version} (${formatWeight(canary.weight)})`;
}

/**
 * Describes the aliases that point to a version. An alias with a canary is shown with this version's share of the
 * calls.
 */
export const aliasesOfVersion = (
  aliases: readonly (Split & { readonly name: string })[],
  wanted: number,
): string[] =>
  aliases.flatMap(({ name, version, canary }) => {
    if (canary?.version === wanted) return `${name} ${formatWeight(canary.weight)}`;
    if (version !== wanted) return [];
    return canary === null ? name : `${name} ${formatWeight(1 - canary.weight)}`;
  });

/** Formats the error count with the error rate, so that versions with different weights can be compared. */
export const describeErrors = ({ calls, errors }: Record<'calls' | 'errors', number>): string =>
  errors === 0 ? '0' : `${errors} (${Number(((100 * errors) / calls).toPrecision(3))}%)`;
