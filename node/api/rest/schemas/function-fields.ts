/** The fields of a task that describe its handler, dependencies and settings. */
import Type, { type Static } from 'typebox';
import { nullable } from '../../../../protocols/schema/fields.ts';
import { BuiltEnvironment, Handler } from '../../../../protocols/schema/function.ts';
import { SCALING_SETTINGS } from '../../../../protocols/schema/function-config.ts';
import { type FunctionSettings, VERSION_SETTINGS } from '../../../../protocols/schema/function-settings.ts';
import { isStored } from '../../../../protocols/schema/oci-image.ts';
import { RuntimeRevision } from '../../../../protocols/schema/runtime-revision.ts';
import { InterpreterRequirement } from '../../../../protocols/schema/runtime-version.ts';
import { presentAll, writtenFields } from '../../../../protocols/schema/setting-kinds.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { jsonOf, toJson } from '../json.ts';
import { text, textList } from './fields.ts';

export const FunctionFields = Type.Object({
  deployment: Type.Optional(
    Type.Object(
      {
        handler: jsonOf(nullable(Type.Pick(Handler, ['runtime', 'file', 'name']))),
        interpreter: Type.Optional(jsonOf(InterpreterRequirement)),
        runtime_revision: Type.Optional({
          ...RuntimeRevision,
          description: 'Below 4, the version runs as in the earlier release that deployed its code.',
        }),
        image: Type.Optional(
          Type.Object(
            {
              digest: text('The digest that the tag resolved to at deployment, as sha256:HEX.'),
              architectures: textList('Such as amd64.'),
              stored: Type.Optional(
                textList('The architectures whose layers the cluster stores. The others need the registry.'),
              ),
            },
            { description: 'Present for a container image.' },
          ),
        ),
        environments: Type.Array(jsonOf(BuiltEnvironment), {
          description: 'Installed dependencies, one entry per platform.',
        }),
      },
      { description: 'Present for a function that was deployed rather than uploaded.' },
    ),
  ),
  settings: Type.Optional(jsonOf(Type.Object(writtenFields(VERSION_SETTINGS)))),
  scaling: Type.Optional(jsonOf(Type.Object(writtenFields(SCALING_SETTINGS)))),
});

export function presentFunctionFields(
  deployment: Task['deployment'],
  settings: Task['settings'],
): Static<typeof FunctionFields> {
  const { handler = null, image } = deployment ?? {};
  return {
    ...(deployment !== undefined && {
      deployment: {
        handler: handler && { runtime: handler.runtime, file: handler.file, name: handler.name },
        ...(deployment.interpreter && { interpreter: deployment.interpreter }),
        ...(deployment.revision !== undefined && { runtime_revision: deployment.revision }),
        ...(image && {
          image: {
            digest: `sha256:${image.sha256}`,
            architectures: image.variants.map(({ architecture }) => architecture),
            stored: image.variants
              .filter((variant) => image.source === undefined || isStored(image, variant))
              .map(({ architecture }) => architecture),
          },
        }),
        environments: [...(deployment.dependencies?.environments ?? [])],
      },
    }),
    ...(settings?.scaling !== undefined && { scaling: presentAll(SCALING_SETTINGS, settings.scaling) }),
    ...(settings !== undefined && { settings: presentSettings(settings) }),
  };
}

function presentSettings(settings: FunctionSettings) {
  // The keys of these two are the user's own, and must not be converted.
  const { processes, scale, ...others } = presentAll(VERSION_SETTINGS, settings);
  return { ...toJson(others), ...(processes && { processes }), ...(scale && { scale }) };
}
