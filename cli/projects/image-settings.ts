/** Reads the settings of a Lambda function that is packaged as a container image, for both SAM and Serverless. */
import { defined } from './plan.ts';
import type { Section } from './section.ts';

/** Returns the image settings. `unsupported` lists the image overrides that fsched rejects if they are set. */
export function imageSettings(uri: Section, command: Section | null, unsupported: readonly Section[]) {
  unsupported.find((each) => each.isSet)?.refuse('it cannot be overridden; set it in the Dockerfile');
  const [handler, ...others] = command?.texts() ?? [];
  if (others.length > 0)
    command?.refuse('only one word, the handler, can replace CMD; set it in the Dockerfile');
  return { image: uri.required(), image_mode: 'lambda', ...defined({ handler }) } as const;
}
