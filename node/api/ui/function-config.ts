/** Converts a version's settings to the format of fsched.json, and computes the patch for a user's edits. Pure. */
import type { Task } from '../../../client/index.ts';

type Config = Readonly<Record<string, unknown>>;

const isObject = (value: unknown): value is Config =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

type Configured = Pick<
  Task,
  'settings' | 'scaling' | 'memory_bytes' | 'cpus' | 'cpus_configured' | 'max_running' | 'environment'
>;

export function configOf({
  settings,
  scaling,
  memory_bytes,
  cpus: reported,
  cpus_configured,
  max_running,
  environment,
}: Configured): Config {
  // The API reports 1 CPU for a function that does not set `cpus`.
  const cpus = cpus_configured ? reported : null;
  const all = { environment, ...settings, ...scaling, memory_bytes, cpus, max_running };
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value != null));
}

/** Returns the keys that changed, with their new values. A removed key gets the value null. */
function difference(before: Config, after: Config): Record<string, unknown> {
  const removed = Object.keys(before).filter((key) => !Object.hasOwn(after, key));
  const changed = Object.entries(after).filter(
    ([key, value]) => JSON.stringify(value) !== JSON.stringify(before[key]),
  );
  return Object.fromEntries([...removed.map((key) => [key, null]), ...changed]);
}

/**
 * Returns a patch with only the edited settings, so that a concurrent change to another setting is preserved.
 * @throws Error if the text is not a JSON object
 */
export function patchOf(before: Config, edited: string): Config {
  let after: unknown;
  try {
    after = JSON.parse(edited);
  } catch (cause) {
    throw new Error(`The settings are not valid JSON: ${(cause as Error).message}`, { cause });
  }
  if (!isObject(after)) throw new Error('The settings must be a JSON object');
  const { environment: variables, ...patch } = difference(before, after);
  if (variables === undefined) return patch;
  const edits = variables ?? {};
  // If the edited environment is not an object, send it unchanged and let the server reject it.
  const environment =
    isObject(edits) && isObject(before.environment) ? difference(before.environment, edits) : edits;
  return isObject(environment) && Object.keys(environment).length === 0 ? patch : { ...patch, environment };
}
