/** Deploys a path once: uploads it, requests a plan, asks for confirmation and reports the result. */

import type { Deployment, DeployPlan, DeployRequest } from '../../client/index.ts';
import { supports } from '../../protocols/schema/features.ts';
import { covers, isPart, partsIn, valuesOfParts } from '../../protocols/schema/setting-parts.ts';
import type { ApiClient } from '../api-client.ts';
import { confirm } from '../confirm.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { reportLosses, withoutReported } from '../losses.ts';
import { showProgress } from '../output.ts';
import { throughElections } from '../upload.ts';
import { awaitDeployment, type Report, summarize } from './await-deployment.ts';

export type DeployFields = Omit<DeployRequest, 'sha256' | 'file_name'>;

export const planDeployment = (client: ApiClient, body: DeployRequest): Promise<DeployPlan> =>
  throughElections(() => client.post('/deployments/plan', { body }));

/**
 * Marks the settings that the CLI has read from a file, so that the next deploy does not keep them.
 * @param defaultSecrets the values that secret variables have from the file. All others came from the user.
 */
export function withDeclared<T extends DeployRequest>(
  level: number,
  bodies: readonly T[],
  flags: DeployFields,
  defaultSecrets: ReadonlySet<string> = new Set(),
): T[] {
  if (!supports(level, 'keptSettings')) return [...bodies];
  const given = partsIn(flags);
  const isDeclared = (part: string, value: unknown): boolean =>
    isPart(part) &&
    !given.includes(part) &&
    (!covers(['secret_environment'], part) || defaultSecrets.has(String(value)));
  return bodies.map((body) => ({
    ...body,
    declared: [...valuesOfParts(body)].filter((each) => isDeclared(...each)).map(([part]) => part),
  }));
}

export const describeDropped = ({ name, replaces, dropped }: DeployPlan): string =>
  `this deploy drops settings of ${name}@${replaces}: ${dropped.join(', ')}`;

export function describeKept({ name, replaces, kept = [], kept_url: url }: DeployPlan): string[] {
  const parts = kept.map((part) => (part === 'url' ? `the ${url} URL` : part));
  return kept.length === 0 ? [] : [`keeps from ${name}@${replaces}: ${parts.join(', ')}`];
}

export const describeDerived = ({ derived = [] }: DeployPlan): string[] =>
  derived.map(({ setting, value, source }) => `${setting}: ${value}    (from ${source})`);

export const describeCandidates = ({ candidates = [] }: DeployPlan): string[] =>
  candidates.flatMap(({ kind, flags, evidence, source, chosen, doubt }, index) => [
    ...(index === 0 ? ['candidates, best first:'] : []),
    `${chosen ? '*' : ' '} ${index + 1}. ${[kind, flags || []].flat().join(': ')}`,
    `     ${evidence}: ${source}${doubt === undefined ? '' : `, but ${doubt}`}`,
  ]);

const planWithProgress = (client: ApiClient, body: DeployRequest): Promise<DeployPlan> =>
  planDeployment(client, body).finally(showProgress(() => 'unpacking'));

/** Returns null if a proxy timed out while the master unpacked the upload. */
export const tryPlan = (client: ApiClient, body: DeployRequest): Promise<DeployPlan | null> =>
  planWithProgress(client, body).catch((error: unknown) => {
    if (error instanceof CliError && error.exitCode === EXIT.TIMED_OUT) return null;
    throw error;
  });

export interface DeployOptions {
  readonly report: Report;
  /** Whether a loss of data needs a confirmation. */
  readonly asks: boolean;
  /** Called when the user has agreed to a loss of data. */
  readonly onAgreed?: () => void;
  /** Called when the deployment request is about to be sent. */
  readonly onStart?: () => void;
}

export async function deployCode(
  client: ApiClient,
  body: DeployRequest,
  options: DeployOptions,
  checkPlan?: (plan: DeployPlan) => Promise<void>,
): Promise<Deployment> {
  const { report, asks, onStart } = options;
  // Only a plan shows a loss of data, so the first request of a large upload gets a second chance.
  const plan = (await tryPlan(client, body)) ?? (asks ? await planWithProgress(client, body) : null);
  if (plan !== null) {
    await checkPlan?.(plan);
    for (const line of describeDerived(plan)) report(line);
    await confirmPlans([{ plan, body }], options);
  }
  onStart?.();
  const deployed = await awaitDeployment(
    (headers) => client.post('/functions', { body, headers }),
    report,
    client,
  );
  for (const line of summarize(withoutReported(deployed, plan ?? {}))) report(line);
  return deployed;
}

/** Shows what the deploy keeps, and asks before it loses data. */
export async function confirmPlans(
  planned: readonly { readonly plan: DeployPlan; readonly body: DeployRequest }[],
  { report, asks, onAgreed }: DeployOptions,
): Promise<void> {
  for (const { plan, body } of planned) {
    if (plan.kept === undefined && plan.dropped.length > 0 && body.keep_settings === undefined)
      throw new CliError(
        EXIT.FAILED,
        `${describeDropped(plan)}, because the master runs an earlier release: upgrade it, or add --keep-settings or --reset`,
      );
    for (const line of describeKept(plan)) report(line);
  }
  const losing = planned.flatMap(({ plan }) => (reportLosses(plan, report) ? plan.name : []));
  if (!asks || losing.length === 0) return;
  await confirm(`${losing.join(', ')} would lose data. Deploy anyway?`, 'nothing was deployed');
  onAgreed?.();
}
