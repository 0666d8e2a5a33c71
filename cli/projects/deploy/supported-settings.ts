/** Lets a project that deployed on an earlier release deploy while the cluster is being upgraded. */
import { BASE_LEVEL, supports } from '../../../protocols/schema/features.ts';
import { type FunctionConfig, settingsIn } from '../../../protocols/schema/function-config.ts';
import type { ApiClient } from '../../api-client.ts';
import type { ProjectPlan } from '../reading/plan.ts';

const newKeysIn = (config: FunctionConfig): string[] =>
  settingsIn(config).flatMap(([key, { feature }]) => (feature === 'asyncEvents' ? key : []));

/** Leaves out the settings of asynchronous events if the cluster's feature level is too low for them. */
export async function withSupportedSettings(
  client: Pick<ApiClient, 'get'>,
  plan: ProjectPlan,
  warn: (warning: string) => void,
): Promise<ProjectPlan> {
  const keys = new Set(plan.functions.flatMap(({ config }) => newKeysIn(config)));
  if (keys.size === 0) return plan;
  const { feature_level: level = BASE_LEVEL } = await client.get('/cluster');
  if (supports(level, 'asyncEvents')) return plan;
  warn(
    `until every node is upgraded and the project is deployed again, these settings are left out: ${[...keys].join(', ')}`,
  );
  const functions = plan.functions.map((planned) => ({
    ...planned,
    config: Object.fromEntries(Object.entries(planned.config).filter(([key]) => !keys.has(key))),
  }));
  return { ...plan, functions };
}
