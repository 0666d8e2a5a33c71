/** Describes what belongs to a function, for the CLI and the dashboard. */
import type { FunctionResources } from '../../../../client/index.ts';

type Fact = readonly [label: string, value: string];

/** Lists what a deletion removes. Empty facts are left out. */
export function ownedFacts(resources: FunctionResources): readonly Fact[] {
  const facts: readonly Fact[] = [
    ['versions', describeVersions(resources.versions)],
    ['aliases', resources.aliases.join(', ')],
    ['workers', String(resources.workers || '')],
    ['unfinished runs', String(resources.unfinished_runs || '')],
    ['schedules', resources.schedules.join(', ')],
    ['triggers', resources.triggers.join(', ')],
    ['domains', resources.domains.join(', ')],
  ];
  return facts.filter(([, value]) => value !== '');
}

/** Writes consecutive versions as a range, such as `1-40, 42`. */
function describeVersions(versions: readonly number[]): string {
  const all = new Set(versions);
  const ends = versions.filter((version) => !all.has(version + 1));
  return versions
    .filter((version) => !all.has(version - 1))
    .map((start, index) => (start === ends[index] ? start : `${start}-${ends[index]}`))
    .join(', ');
}

/** Says what becomes of the objects that name a deleted function. */
export const deletionWarnings = ({ name, named_by: namedBy }: FunctionResources): readonly string[] => [
  ...namedBy.route_sets.map(
    (set) => `the routes of ${set} remain, and those that use ${name} fail until they are set again`,
  ),
  ...namedBy.functions.map(
    (sender) => `${sender} keeps ${name} as a destination, and its deliveries fail until that is set again`,
  ),
  ...namedBy.projects.map((project) => `the next deploy of the project ${project} may create ${name} again`),
];
