/** Completes the settings of a deployment with those of the chosen candidate. */

import type { FunctionConfig } from '../../../../protocols/schema/function-config.ts';
import { frontEndRemarks } from '../../../code/plans/front-ends.ts';
import { fetchRuntimeRemarks } from '../../../code/plans/other-runtimes.ts';
import { planRemarks } from '../../../code/plans/plan.ts';
import type { Project } from '../../../code/plans/project.ts';
import type { Remark } from '../../../code/plans/remark.ts';
import type { Derived } from '../deploy-types.ts';
import type { Configured } from '../procfile.ts';
import { buildCommandOf, type Candidate } from './candidate.ts';

const SHOWN = ['serve', 'static', 'static_fallback', 'fetch'] as const;

export async function withCandidate(
  project: Project,
  read: Configured,
  chosen: Candidate,
): Promise<Configured> {
  const { config, derived } = read;
  const { kind, source, settings, builds = [], start } = chosen;
  if (start !== undefined) return { ...read, remarks: [...read.remarks, ...(chosen.remarks ?? [])] };
  const isRelevant = ({ code }: Remark): boolean =>
    !(code === 'build' || code === 'release' || code === 'runtime') || config[code] === undefined;
  const isPlanned = chosen.remarks !== undefined;
  const remarks = [
    ...(chosen.remarks ?? []),
    ...(isPlanned
      ? await planRemarks(project, builds, settings.serve ?? Object.values(config.processes ?? {})[0])
      : []),
    ...(kind === 'fetch' ? await fetchRuntimeRemarks(project) : []),
    ...(kind === 'site' && config.build !== undefined && chosen.evidence !== 'previous'
      ? [{ text: `to store only the site, add --static ${settings.static}` }]
      : []),
  ];
  const used = config.build === undefined ? builds : [];
  return {
    config: { ...(used.length > 0 && { build: buildCommandOf(chosen) }), ...settings, ...config },
    remarks: [...read.remarks, ...remarks.filter(isRelevant)],
    derived: [
      ...used.map((each): Derived => ({ setting: 'build', value: each.command, source: each.source })),
      ...SHOWN.flatMap((setting): Derived[] => {
        const value = config[setting] === undefined ? settings[setting] : undefined;
        return value === undefined ? [] : [{ setting, value, source }];
      }),
      ...derived,
    ],
  };
}

/** A candidate's command that the user has copied gets that candidate's warnings about its server, tables and pages. */
export async function remarksForCopy(
  project: Project,
  { build, serve = '', release }: FunctionConfig,
  candidates: readonly Candidate[],
): Promise<Remark[]> {
  const all = [
    ...candidates.flatMap(({ remarks = [] }) => remarks),
    ...(await planRemarks(project, [], serve)),
  ];
  const isMigrated = release !== undefined || serve.includes('migrat');
  const ofRelease = isMigrated ? [] : all.filter(({ code }) => code === 'release').slice(0, 1);
  return [
    ...all.filter(({ code }) => code === 'development'),
    ...ofRelease,
    ...(await frontEndRemarks(project, [build ?? []].flat())),
  ];
}
