/** Deploys a path once: uploads it, requests a plan, asks for confirmation and reports the result. */

import type { Deployment, DeployPlan, DeployRequest } from '../../client/index.ts';
import type { ApiClient } from '../api-client.ts';
import { confirm } from '../confirm.ts';
import { reportEphemeral, withoutReported } from '../ephemeral-files.ts';
import { EXIT } from '../exit-codes.ts';
import { lossesIn, reportLosses } from '../losses.ts';
import { showProgress } from '../output.ts';
import { throughElections } from '../upload.ts';
import { awaitDeployment, type Report, summarize } from './await-deployment.ts';

export type DeployFields = Omit<DeployRequest, 'sha256' | 'file_name'>;

/** @param alias the alias that a project moves to the new version */
export const planDeployment = (client: ApiClient, body: DeployRequest, alias?: string): Promise<DeployPlan> =>
  throughElections(() => client.post('/deployments/plan', { body, query: { alias } }));

export const describeDropped = ({ name, replaces, dropped }: DeployPlan): string =>
  `this deploy drops settings of ${name}@${replaces}: ${dropped.join(', ')}`;

export const describeDerived = ({ derived = [] }: DeployPlan): string[] =>
  derived.map(({ setting, value, source }) => `${setting}: ${value}    (from ${source})`);

export const describeCandidates = ({ candidates = [] }: DeployPlan): string[] =>
  candidates.flatMap(({ kind, flags, evidence, source, chosen, doubt }, index) => [
    ...(index === 0 ? ['candidates, best first:'] : []),
    `${chosen ? '*' : ' '} ${index + 1}. ${[kind, flags || []].flat().join(': ')}`,
    `     ${evidence}: ${source}${doubt === undefined ? '' : `, but ${doubt}`}`,
  ]);

/**
 * Requests a deployment plan. Returns null if the contacted node or the master is too old to make plans, or if a proxy
 * timed out. If the same error code had a different cause, the deployment request that follows reports that cause.
 */
export const tryPlan = (client: ApiClient, body: DeployRequest): Promise<DeployPlan | null> =>
  planDeployment(client, body)
    .catch((error: unknown) => {
      const { code, exitCode } = error as { readonly code?: unknown; readonly exitCode?: unknown };
      if (code === 'NOT_FOUND' || code === 'CONFLICT' || exitCode === EXIT.TIMED_OUT) return null;
      throw error;
    })
    .finally(showProgress(() => 'unpacking'));

export interface DeployOptions {
  readonly report: Report;
  /** Whether a person at a terminal must agree to dropping settings, data or a domain's site. */
  readonly asks: boolean;
  /** Asks only about volumes and domains. */
  readonly isRepeat?: boolean;
  /** Called when the deployment request is about to be sent. */
  readonly onStart?: () => void;
}

export async function deployCode(
  client: ApiClient,
  body: DeployRequest,
  options: DeployOptions,
): Promise<Deployment> {
  const { report, onStart } = options;
  const plan = await tryPlan(client, body);
  for (const line of plan === null ? [] : describeDerived(plan)) report(line);
  const remedy = body.keep_settings
    ? 'they were derived from the old code, or do not fit the new code'
    : 'to keep them, add --keep-settings';
  if (plan !== null) await confirmDrops([plan], options, remedy);
  onStart?.();
  const deployed = await awaitDeployment(
    (headers) => client.post('/functions', { body, headers }),
    report,
    client,
  );
  // The plan's warning about dropped settings has already been shown, so do not repeat it.
  const shown = plan?.dropped.join(', ');
  // biome-ignore lint/plugin: The master may run an earlier release, whose warnings are only text.
  const warnings = deployed.warnings.filter((warning) => !shown || !warning.endsWith(`: ${shown}`));
  for (const line of summarize(withoutReported({ ...deployed, warnings }, plan ?? {}))) report(line);
  return deployed;
}

export async function confirmDrops(
  plans: readonly DeployPlan[],
  { report, asks, isRepeat, otherLosses = [] }: DeployOptions & { readonly otherLosses?: readonly string[] },
  remedy = '"fsched update" changes a setting and keeps the others',
): Promise<void> {
  const dropping = plans.filter(({ dropped }) => dropped.length > 0);
  for (const plan of dropping) report(`warning: ${describeDropped(plan)}; ${remedy}`);
  const losesData = reportEphemeral(
    plans.flatMap((plan) => plan.ephemeral_files ?? []),
    report,
  );
  const hasLosses = reportLosses([...plans.flatMap(lossesIn), ...otherLosses], report);
  if (asks && (hasLosses || (!isRepeat && (losesData || dropping.length > 0))))
    await confirm(losesData || hasLosses ? 'deploy anyway?' : 'deploy without them?', 'nothing was deployed');
}
