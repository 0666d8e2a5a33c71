/** Decides which settings a deploy takes over from the previous version. Pure. */

import { isDeepStrictEqual } from 'node:util';
import { configOf, type FunctionConfig } from '../../../protocols/schema/function-config.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { chooseMode } from '../../code/images/start.ts';
import { patchConfig } from './deploy-changes.ts';
import type { InspectedCode } from './deploy-code.ts';
import { mainVariant } from './image-keeper.ts';

/** What the source of a version yields with only `detectionSettings`. */
export type Detected = Pick<InspectedCode, 'fields' | 'handler' | 'derived' | 'pendingBuild'>;

const START = ['handler', 'entry', 'command'];
const STAGES = ['build', 'release'];
const READ_BY_DETECTION = [
  'environment',
  'runtime',
  'runtime_revision',
  'args',
  'port',
  'event_path',
  'health_path',
  'scale',
];

const filterKeys = <T>(values: Readonly<Record<string, T>>, keeps: (key: string) => boolean) =>
  Object.fromEntries(Object.entries(values).filter(([key]) => keeps(key)));

/** The settings of a version that affect detection, and are never its result. */
export const detectionSettings = (base: Task): FunctionConfig =>
  filterKeys(configOf(base), (key) => READ_BY_DETECTION.includes(key));

/** The keys of the settings that the version would also have if the user had not given them. */
function derivedKeys(base: Task, detected: Detected | null): readonly string[] {
  const { deployment } = base;
  if (deployment === undefined) return START;
  const stored = configOf(base);
  if (deployment.image !== undefined) {
    const usual = chooseMode(mainVariant(deployment.image), {});
    return usual.ok && usual.value === stored.image_mode ? ['image_mode'] : [];
  }
  if (detected === null) return [];
  const { fields, handler, derived, pendingBuild } = detected;
  const found = configOf(fields);
  const keys = derived.map(({ setting }) => setting);
  const isLeftOut = (key: string): boolean => key === 'build' && pendingBuild?.isOptional === true;
  if (keys.some((key) => stored[key] === undefined && !isLeftOut(key))) return [];
  const equal = keys.filter((key) => isDeepStrictEqual(found[key], stored[key]));
  const starts = keys.filter((key) => !STAGES.includes(key));
  const hasSameStart =
    starts.length > 0 || deployment.handler?.runtime === 'http'
      ? found.serve === stored.serve && starts.every((key) => equal.includes(key))
      : isDeepStrictEqual(
          [handler, fields.entry, fields.command],
          [deployment.handler, base.entry, base.command],
        );
  // A given start command turns detection off, so the build and release commands beside it would not be found again.
  return hasSameStart ? [...START, ...equal] : [];
}

/**
 * Returns all settings of the new version. Derived settings are left out, so that they follow the new code.
 * @param given the settings of the request and of `fsched.json`
 * @param detected null if nothing is detected in the previous version's source
 */
export function withKeptSettings(
  base: Task,
  given: FunctionConfig,
  detected: Detected | null,
): FunctionConfig {
  // These turn detection off, so the server or the site would lose its derived build, release command and fallback.
  const namesStart = (['serve', 'static', 'fetch'] as const).some(
    (key) => given[key] && base.settings?.[key],
  );
  const derived = namesStart ? [] : derivedKeys(base, detected);
  const { processes = {}, ...merged } = patchConfig(base, { image: null, ...given });
  const declared = detected === null ? {} : configOf(detected.fields).processes;
  const ownProcesses = {
    ...filterKeys(processes, (type) => processes[type] !== declared?.[type]),
    ...given.processes,
  };
  return {
    ...filterKeys(merged, (key) => key in given || !derived.includes(key)),
    ...(Object.keys(ownProcesses).length > 0 && { processes: ownProcesses }),
  };
}
