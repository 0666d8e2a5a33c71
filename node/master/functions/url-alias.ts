/**
 * Warns of a function URL that calls a missing alias. This is not refused, because an alias needs a version, and so
 * cannot exist before a function's first deployment.
 */
import { referenceOf } from '../../../protocols/schema/alias.ts';
import type { Task } from '../../../protocols/schema/task.ts';

/**
 * @param newest the function's newest version, whose settings decide what the URL calls
 * @param version the version to suggest for the alias
 */
export function missingUrlAlias(
  newest: Task,
  exists: (alias: string) => boolean,
  version = newest.version,
): string[] {
  const name = newest.settings?.urlAlias;
  if (name === undefined || exists(name)) return [];
  const reference = referenceOf({ functionName: newest.name, name });
  return [
    `the URL of ${newest.name} calls the alias ${name}, which does not exist, so its requests fail; create the alias with "fsched alias set ${reference} ${version}", or run "fsched update ${newest.name} --unset url-alias"`,
  ];
}
