/** Reads `fsched.json` from a bundle, merges the settings of the deploy request over it, and checks the result. */

import { readJson } from '../../../protocols/input/text.ts';
import { explain, isValid } from '../../../protocols/schema/check.ts';
import { corsProblem, toCors } from '../../../protocols/schema/cors.ts';
import { hasFetchAssets } from '../../../protocols/schema/function.ts';
import {
  CONFIG_FILE,
  FunctionConfig,
  settingsIn,
  toTaskParts,
} from '../../../protocols/schema/function-config.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { VARIABLE_RULE } from '../../../protocols/schema/secret.ts';
import { MAX_VARIABLES_BYTES, Variables } from '../../../protocols/schema/task.ts';
import type { BundleFiles } from '../../code/bundle/types.ts';
import { isPlatformProject } from '../../code/platforms/find.ts';
import { siteSettingsProblem } from '../../code/runtimes/static/detect.ts';

const MAX_CONFIG_BYTES = 64 * 1024;
/** The settings of each kind of function. The first setting in each list selects the kind. */
const START_KEYS = [
  ['handler'],
  ['entry', 'command', 'args'],
  ['serve', 'port', 'event_path', 'health_path', 'processes', 'scale'],
  ['fetch', 'event_path', 'health_path', 'processes', 'scale'],
  ['static', 'static_fallback', 'health_path'],
] as const;

export async function readConfigFile(
  files: Pick<BundleFiles, 'read'>,
  overrides: FunctionConfig,
): Promise<Outcome<FunctionConfig, string>> {
  const bytes = await files.read(CONFIG_FILE, MAX_CONFIG_BYTES + 1);
  if (bytes === null) return succeed(overrides);
  if (bytes.length > MAX_CONFIG_BYTES) return fail(`${CONFIG_FILE} exceeds ${MAX_CONFIG_BYTES / 1024} KiB`);
  const json = readJson(bytes);
  if (!json.ok) return fail(`${CONFIG_FILE} ${json.error}`);
  const config = json.value.value;
  if (!isValid(FunctionConfig, config)) return fail(`${CONFIG_FILE}: ${explain(FunctionConfig, config)}`);
  const ofCors = corsProblem(config.url_cors && toCors(config.url_cors));
  if (ofCors !== null) return fail(`${CONFIG_FILE}: ${ofCors}`);
  const known = Object.keys(FunctionConfig.properties);
  const unknown = Object.keys(config).find((key) => key !== '$schema' && !known.includes(key));
  if (unknown !== undefined)
    return fail(
      `${CONFIG_FILE} has the unknown key ${JSON.stringify(unknown.slice(0, 64))}; the keys are ${known.join(', ')}`,
    );
  // A request that chooses a kind of function discards the file's settings for the other kinds.
  const chosen: readonly string[] | undefined = START_KEYS.find(([key]) => overrides[key] !== undefined);
  const keepsAssets = hasFetchAssets(config) && overrides.fetch && !isPlatformProject(overrides.fetch);
  const discarded: readonly string[] = START_KEYS.flat().filter(
    (key) => chosen && !chosen.includes(key) && !(keepsAssets && key === 'static'),
  );
  const base = Object.fromEntries(
    Object.entries(config).filter(([key]) => known.includes(key) && !discarded.includes(key)),
  );
  return succeed({ ...base, ...overrides, environment: { ...config.environment, ...overrides.environment } });
}

/**
 * Checks the settings against each other, and returns them as a task keeps them.
 * @param program the started file of a plain program; null for a handler
 */
export function checkSettings(
  config: FunctionConfig,
  program: string | null,
): Outcome<ReturnType<typeof toTaskParts>, string> {
  const ofSite = siteSettingsProblem(config);
  if (ofSite !== null) return fail(ofSite);
  const parts = toTaskParts(config);
  if (
    !isValid(Variables, parts.environment ?? []) ||
    Buffer.byteLength(JSON.stringify(config.environment ?? {})) > MAX_VARIABLES_BYTES
  )
    return fail(
      `the environment variables are invalid: they may total ${MAX_VARIABLES_BYTES} bytes, and a name has ${VARIABLE_RULE}`,
    );
  const refused = settingsIn(config).flatMap(([key, { needsHandler }]) => (needsHandler ? [key] : []));
  if (program !== null && refused.length > 0)
    return fail(
      `${program} is a plain program, and these settings need a handler: remove ${refused.join(', ')}`,
    );
  if (config.build !== undefined && config.image !== undefined)
    return fail('an image cannot be built on the cluster: remove "build", or deploy the source instead');
  if (config.build === undefined && config.build_secrets !== undefined)
    return fail('"build_secrets" needs a build command: add --build, or remove it');
  const scaling = parts.settings?.scaling;
  if (scaling !== undefined && scaling.minInstances > scaling.maxInstances)
    return fail(
      `min_instances (${scaling.minInstances}) must not exceed max_instances (${scaling.maxInstances})`,
    );
  return succeed(parts);
}
