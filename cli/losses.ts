/** Warns of a change after which a function would not find its data or a domain has no site, before it is made. */
import type { DeployPlan, DomainPlanRequest, VolumePlanRequest } from '../client/index.ts';
import type { ApiClient } from './api-client.ts';
import type { ApiFlags } from './api-command.ts';
import type { Headers } from './api-request.ts';
import { confirm } from './confirm.ts';
import { note } from './output.ts';
import { throughElections } from './upload.ts';

export type Losses = Pick<DeployPlan, 'lost_volumes' | 'lost_domains'>;

export interface LossFlags extends ApiFlags {
  readonly yes?: true;
}

export const YES_TO_DOMAINS = ['--yes', 'do not ask before a domain loses its site'] as const;

export const lossesIn = (plan: Losses): string[] => [
  ...(plan.lost_volumes ?? []),
  ...(plan.lost_domains ?? []),
];

/** An older cluster lacks the route. The request that follows reports a conflict or a missing function itself. */
const unlessOlder = (plan: () => Promise<Losses>): Promise<Losses> =>
  throughElections(plan).catch((error: unknown) => {
    const { code } = error as { readonly code?: unknown };
    if (code === 'NOT_FOUND' || code === 'CONFLICT') return {};
    throw error;
  });

export const fetchLosses = (
  client: ApiClient,
  name: string,
  body: VolumePlanRequest,
  headers: Headers = {},
): Promise<Losses> =>
  unlessOlder(() => client.post('/functions/{name}/volume-plan', { path: { name }, body, headers }));

export const fetchLostDomains = (client: ApiClient, body: DomainPlanRequest): Promise<Losses> =>
  unlessOlder(() => client.post('/domain-plan', { body }));

/** Prints the warnings, and returns whether there are any. */
export function reportLosses(lost: readonly string[], report: (line: string) => void): boolean {
  for (const each of lost) report(`warning: ${each}`);
  return lost.length > 0;
}

/** Names the domains that the change leaves without a site, and asks a person at a terminal to agree. */
export async function confirmDomains(
  client: ApiClient,
  change: DomainPlanRequest,
  flags: LossFlags,
): Promise<void> {
  const lost = lossesIn(await fetchLostDomains(client, change));
  if (reportLosses(lost, note) && !flags.yes && !flags.json)
    await confirm('continue anyway?', 'nothing was changed');
}
