/** Groups the list of functions by project and stage. Pure. */
import type { Project, Stage } from '../../../client/index.ts';

interface Named {
  readonly tenant: string;
  readonly name: string;
}

/** Those in neither a project nor a stage come first, with an empty title. A project's stages follow its production. */
export function groupRows<Row extends Named>(
  rows: readonly Row[],
  projects: readonly (Named & Pick<Project, 'functions'>)[],
  stages: readonly Pick<Stage, 'tenant' | 'name'>[],
): [title: string, rows: Row[]][] {
  const projectOf = new Map(
    projects.flatMap(({ tenant, name, functions }) =>
      functions.map((each) => [`${tenant}/${each.name}`, name]),
    ),
  );
  const stageOf = new Map(stages.map(({ tenant, name }) => [tenant, name]));
  const titleOf = ({ tenant, name }: Named): string =>
    [projectOf.get(`${tenant}/${name}`), stageOf.get(tenant)].filter(Boolean).join(' · ');
  return [...Map.groupBy(rows, titleOf)].sort(([a], [b]) => (a < b ? -1 : 1));
}
