/** Reads the plain resources of a template: its functions, and what calls them. */

import { explain, isValid } from '../../../protocols/schema/check.ts';
import { FunctionConfig } from '../../../protocols/schema/function-config.ts';
import { isTooOld, parseRuntimeName } from '../../../protocols/schema/runtime-version.ts';
import type { Unit } from '../reading/plan.ts';
import { readAliases, readUrls } from './aliases.ts';
import { readApis } from './apis.ts';
import type { Draft } from './draft.ts';
import { readEventConfigs } from './event-configs.ts';
import { isResourceProvider, readFunction } from './functions.ts';
import { readMappings } from './mappings.ts';
import type { Resources } from './resources.ts';
import { readSchedules } from './schedules.ts';
import { FUNCTION, type Template } from './template.ts';

export function readPlainFunctions(template: Template): Unit[] {
  const { resources } = template;
  const { inputs } = resources.reading;
  const units: Unit[] = [];
  resources.each(FUNCTION, (id, properties) => {
    resources.reading.optionalPaths.add(resources.get(id).path);
    if (isResourceProvider(resources, id)) return 'not deployed, because only CloudFormation calls it';
    const planned = readFunction(template, id);
    resources.requireAnswers(planned);
    resources.judge(id);
    // These checks also come later, but there they would stop the whole deploy.
    const { code, config } = inputs.amend?.(planned) ?? planned;
    if (resources.isSupplement && !isValid(FunctionConfig, config))
      properties.refuse(explain(FunctionConfig, config));
    if (resources.isSupplement && code.type === 'path' && !inputs.has(code.path))
      properties.refuse(`there is no ${code.path}`);
    const { runtime, version } = parseRuntimeName(config.runtime ?? '');
    const obstacle =
      version !== null && isTooOld(runtime, version)
        ? `${config.runtime} is too old for any node`
        : inputs.rejected?.get(planned.name);
    if (resources.isSupplement && obstacle !== undefined) {
      const effect = `left out, because ${obstacle}`;
      properties.warn(effect);
      return effect;
    }
    units.push({
      planned: { ...planned, ...(resources.isSupplement && { isOptional: true }) },
      routes: [],
      schedules: [],
    });
    return null;
  });
  return units;
}

/**
 * Adds aliases, URLs, routes, schedules, event sources and destinations to the functions of `draft`, whichever format
 * defined these.
 * @param readOwnRoutes adds the format's own routes, which may call an alias, and take precedence over plain ones
 */
export function readCallers(resources: Resources, draft: Draft, readOwnRoutes?: () => void): void {
  readAliases(resources, draft);
  readOwnRoutes?.();
  readUrls(resources, draft);
  readApis(resources, draft);
  readSchedules(resources, draft);
  readMappings(resources, draft);
  readEventConfigs(resources, draft);
}
