/**
 * Names the parts of a function's configuration that a deploy keeps or removes one by one. A part is a setting such as
 * `url`, or one entry of a map, such as `environment.LEVEL` or `secrets.key`. Pure.
 */
import { SETTINGS } from './function-config.ts';

/** The fields of a deploy request whose entries are parts of their own. */
const MAPS: readonly string[] = ['environment', 'processes', 'scale', 'secrets', 'secret_environment'];

type Fields = Readonly<Record<string, unknown>>;

/** Returns the key of the setting to which a part belongs. */
const keyOfPart = (part: string): string => part.replace(/\..*/s, '');

/** Whether the text names a setting, a map or an entry of a map. */
export const isPart = (text: string): boolean =>
  MAPS.includes(keyOfPart(text)) || SETTINGS.some(([key]) => key === text);

/** Whether a list has the part, or the whole map that contains it. */
export const covers = (parts: readonly string[], part: string): boolean =>
  parts.includes(part) || parts.includes(keyOfPart(part));

/** Returns the value of each part. The name identifies the function, so it is no part. */
export function valuesOfParts({ name: _name, ...fields }: Fields): Map<string, unknown> {
  const entries = Object.entries(fields).flatMap(([key, value]): [string, unknown][] =>
    MAPS.includes(key) && value
      ? Object.entries(value).map(([entry, each]) => [`${key}.${entry}`, each])
      : [[key, value]],
  );
  return new Map(entries.filter(([, value]) => value !== undefined));
}

export const partsIn = (fields: Fields): string[] => [...valuesOfParts(fields).keys()];

/** Returns the fields with only the wanted parts. */
export function pickParts<T extends Fields>(fields: T, isWanted: (part: string) => boolean): Partial<T> {
  const picked = Object.entries(fields).flatMap(([key, value]) => {
    if (!MAPS.includes(key) || !value) return isWanted(key) ? [[key, value]] : [];
    const entries = Object.entries(value).filter(([entry]) => isWanted(`${key}.${entry}`));
    return entries.length === 0 ? [] : [[key, Object.fromEntries(entries)]];
  });
  return Object.fromEntries(picked);
}
