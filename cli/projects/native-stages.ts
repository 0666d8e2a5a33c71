/** Applies the `stages` of an fsched.json to its functions. Pure. */
import { isPart, valuesOfParts } from '../../protocols/schema/setting-parts.ts';
import { PREVIEWS, PRODUCTION, resolveStage } from '../../protocols/schema/stage.ts';
import { DEFAULT_TENANT } from '../../protocols/schema/tenant.ts';
import { ProjectError } from './reading/document.ts';

type Fields = Readonly<Record<string, unknown>>;

function fieldsAt(place: string, value: unknown = {}): Fields {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Fields;
  throw new ProjectError(`${place} must be an object`);
}

const withoutNulls = (fields: Fields): Fields =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== null));

/** A later key replaces an earlier one, and null removes it. Variables are merged by name. */
function overridden(place: string, base: Fields, changes: Fields): Fields {
  const variables = { ...fieldsAt(place, base.environment), ...fieldsAt(place, changes.environment ?? {}) };
  return withoutNulls({
    ...base,
    ...changes,
    ...(changes.environment !== null && { environment: withoutNulls(variables) }),
  });
}

/** The name under `stages` that applies. All previews share one. */
export const sectionOf = (stage = PRODUCTION): string => stage.replace(/\/.*/s, '');

/**
 * Returns the entries of the functions in one stage, each with the project's defaults, and the parts that the stage
 * removes. A function's own file may set those, and only the cluster reads it.
 * @param shared the top-level settings
 */
export function functionsInStage(
  shared: Fields,
  functions: Fields,
  section: string,
  stages: Fields,
): [string, Fields, string[]][] {
  const place = `stages.${section}`;
  if (sectionOf(section) !== section || !resolveStage(DEFAULT_TENANT, section).ok)
    throw new ProjectError(
      `${place}: a stage's name has lower-case letters, digits and hyphens; previews share "${PREVIEWS}"`,
    );
  const { functions: own, ...forAll } = fieldsAt(
    place,
    Object.hasOwn(stages, section) ? stages[section] : {},
  );
  const changes = fieldsAt(`${place}.functions`, own);
  const stray = Object.keys(changes).find((name) => !Object.hasOwn(functions, name));
  if (stray !== undefined) throw new ProjectError(`${place}.functions.${stray} is not in "functions"`);
  const misplaced = ['path', 'routes', 'schedules', 'triggers'].find((key) => key in forAll);
  if (misplaced !== undefined)
    throw new ProjectError(`${place}.${misplaced} belongs to a function under ${place}.functions`);
  // A preview would otherwise send production's mails, and take its messages.
  const quiet = section === PREVIEWS ? { schedules: null, triggers: null } : {};
  return Object.entries(functions).map(([name, entry]) => {
    const written = fieldsAt(`functions.${name}`, entry);
    const base = {
      ...shared,
      ...written,
      environment: {
        ...fieldsAt('environment', shared.environment),
        ...fieldsAt(`functions.${name}.environment`, written.environment),
      },
    };
    const layers = [{ ...quiet, ...forAll }, fieldsAt(`${place}.functions.${name}`, changes[name])];
    const removed = layers.flatMap((each) =>
      [...valuesOfParts(each)].flatMap(([part, value]) => (value === null && isPart(part) ? part : [])),
    );
    return [
      name,
      layers.reduce((merged, each) => overridden(`${place}: environment`, merged, each), base),
      removed,
    ];
  });
}
