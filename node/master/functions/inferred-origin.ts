/** Finds the given parts of a version that was stored below feature level 11, and so has no record of them. */

import { realpath } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { configOf, type FunctionConfig } from '../../../protocols/schema/function-config.ts';
import { type Answer, succeed, withHeadline } from '../../../protocols/schema/outcome.ts';
import { covers, partsIn, pickParts, valuesOfParts } from '../../../protocols/schema/setting-parts.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { readerOf } from '../../code/bundle/files.ts';
import { chooseMode } from '../../code/images/start.ts';
import { patchConfig } from './deploy-changes.ts';
import { type CodeDependencies, type InspectedCode, inspectCode, readCode } from './deploy-code.ts';
import { mainVariant } from './image-keeper.ts';
import { type Origin, partOfSecret } from './kept-settings.ts';
import { readConfigFile } from './read-config.ts';

const PROGRAM = ['handler', 'entry', 'command'];
const STAGES = ['build', 'release'];
/** The settings that affect detection, and are never its result. */
const READ_BY_DETECTION = ['environment', 'runtime', 'args', 'port', 'event_path', 'health_path', 'scale'];

export async function originOf(task: Task, deps: CodeDependencies): Promise<Answer<Origin>> {
  if (task.given !== undefined) return succeed({ task, given: task.given });
  const implied = await impliedParts(task, deps);
  if (!implied.ok)
    return withHeadline(implied.error, ['--reset deploys without reading the previous version']);
  const settings = partsIn(patchConfig(task, {})).filter((part) => !implied.value.includes(part));
  return succeed({ task, given: [...settings, ...task.secrets.map(partOfSecret)] });
}

/** The parts that the version would also have without flags and updates. Invalid code implies none. */
async function impliedParts(task: Task, deps: CodeDependencies): Promise<Answer<readonly string[]>> {
  const { deployment } = task;
  if (deployment === undefined) return succeed(PROGRAM);
  const stored = configOf(task);
  if (deployment.image !== undefined) {
    const usual = chooseMode(mainVariant(deployment.image), {});
    return succeed(usual.ok && usual.value === stored.image_mode ? ['image_mode'] : []);
  }
  const source = { ...task, ...deployment.built?.source };
  const file = await readCode(source, deps, async (directory) =>
    readConfigFile(readerOf(await realpath(directory)), {}),
  );
  if (!file.ok && file.error.code !== 'BAD_REQUEST') return file;
  const options = { ignoresConfigFile: false };
  const settings = pickParts(stored, (part) => covers(READ_BY_DETECTION, part));
  const detected = await inspectCode(source, settings, options, deps);
  const { processes = {} } = detected.ok ? configOf(detected.value.fields) : {};
  const values = valuesOfParts(patchConfig(task, {}));
  const equalIn = (config: FunctionConfig): string[] =>
    [...valuesOfParts(config)].flatMap(([part, value]) =>
      isDeepStrictEqual(value, values.get(part)) ? part : [],
    );
  return succeed([
    ...(file.ok ? equalIn(file.value) : []),
    ...equalIn({ processes }),
    ...(detected.ok ? derivedKeys(task, detected.value) : []),
  ]);
}

function derivedKeys(task: Task, { fields, handler, derived, pendingBuild }: InspectedCode): string[] {
  // An earlier release may have taken a platform's function for a handler. Detection keeps any other handler.
  const wasHandler = task.deployment?.handler?.runtime === 'node' && task.startStatus !== 'temporary';
  if (handler?.fetch && wasHandler) return PROGRAM;
  const stored = configOf(task);
  const found = configOf(fields);
  const keys = derived.map(({ setting }) => setting);
  const isLeftOut = (key: string): boolean => key === 'build' && pendingBuild?.isOptional === true;
  if (keys.some((key) => stored[key] === undefined && !isLeftOut(key))) return [];
  const equal = keys.filter((key) => isDeepStrictEqual(found[key], stored[key]));
  const starts = keys.filter((key) => !STAGES.includes(key));
  const hasSameStart =
    starts.length > 0 || task.deployment?.handler?.runtime === 'http'
      ? found.serve === stored.serve && starts.every((key) => equal.includes(key))
      : isDeepStrictEqual(
          [handler, fields.entry, fields.command],
          [task.deployment?.handler, task.entry, task.command],
        );
  // A given start command turns detection off, so the build and release commands beside it would not be found again.
  return hasSameStart ? [...PROGRAM, ...equal] : [];
}
