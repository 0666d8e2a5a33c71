/** Recognizes a Java handler: a jar, a zip in Lambda's layout, or a Maven project that the build compiles. */
import type { Handler } from '../../../../protocols/schema/function.ts';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { OTHER_LANGUAGES } from '../../../../protocols/schema/runtime-version.ts';
import type { BundleFiles } from '../../bundle/types.ts';

export const PROJECT_FILE = 'pom.xml';
const IDENTIFIER = String.raw`[\p{L}_$][\p{L}\p{N}_$]*`;
const HANDLER = new RegExp(String.raw`^(${IDENTIFIER}(?:\.${IDENTIFIER})*)(?:::${IDENTIFIER})?$`, 'u');
const MAX_HANDLER_LENGTH = 255;

/**
 * Returns null if `wanted` is not a Java handler. A class in a jar is checked later, when the deploy loads the class.
 */
export function findJavaHandler({ paths }: BundleFiles, wanted: string): Outcome<Handler | null, string> {
  const hasMethod = wanted.includes('::');
  const className = wanted.length > MAX_HANDLER_LENGTH ? undefined : HANDLER.exec(wanted)?.[1];
  if (className === undefined)
    return hasMethod
      ? fail(`handler "${wanted}" is not of Java's form pkg.Class::method; ${OTHER_LANGUAGES}`)
      : succeed(null);
  // Without `::method`, only the capital letter distinguishes pkg.Class from module.function.
  if (!hasMethod && !/(?:^|\.)\p{Lu}[^.]*$/u.test(className)) return succeed(null);
  const classFile = `${className.replaceAll('.', '/')}.class`;
  const isProject = paths.includes(PROJECT_FILE) && paths.some((path) => path.startsWith('src/'));
  const file =
    paths.find((path) => path === classFile) ??
    (isProject ? PROJECT_FILE : undefined) ??
    paths.find((path) => /^[^/]+\.jar$/.test(path)) ??
    paths.find((path) => /^lib\/[^/]+\.jar$/.test(path));
  if (file !== undefined) return succeed({ runtime: 'java', file, name: wanted });
  const gradle = paths.find((path) => /^build\.gradle(\.kts)?$/.test(path));
  if (gradle !== undefined)
    return fail(
      `${gradle} is not built on the nodes; run Gradle yourself, and deploy the jar or zip that it makes`,
    );
  return hasMethod
    ? fail(
        `the bundle has no ${classFile}, no jar at its top or in lib/, and no ${PROJECT_FILE} with src/; deploy one of those`,
      )
    : succeed(null);
}
