/** Reads the settings of a Lambda function that is packaged as a container image, for both SAM and Serverless. */
import { defined } from '../reading/plan.ts';
import type { Section } from '../reading/section.ts';

/** Returns the image settings. `unsupported` lists the image overrides that fsched rejects if they are set. */
export function imageSettings(uri: Section, command: Section | null, unsupported: readonly Section[]) {
  unsupported.find((each) => each.isSet)?.refuse('it cannot be overridden; set it in the Dockerfile');
  const [handler, ...others] = command?.texts() ?? [];
  if (others.length > 0)
    command?.refuse('only one word, the handler, can replace CMD; set it in the Dockerfile');
  return { image: uri.required(), image_mode: 'lambda', ...defined({ handler }) } as const;
}

const GIVE_IMAGE =
  'give its name in a registry, or the output of "docker save" as ./FILE beside the project file';

export const UNBUILT_IMAGE = `fsched builds no container images; build this one, and ${GIVE_IMAGE}`;

/** Returns the image that the user gives instead of a function's code. It is asked for if fsched lacks the runtime. */
export function imageFor(runtime: Section, key: string): string | undefined {
  const [, language] = /^(dotnet|ruby)/.exec(runtime.reading.inputs.runtime ?? runtime.settled() ?? '') ?? [];
  if (language === undefined) return runtime.reading.given(key);
  return runtime.reading.ask(
    key,
    `fsched has no ${language} runtime; copy the built code to /var/task of AWS's ${language} base image, and ${GIVE_IMAGE}`,
  );
}
