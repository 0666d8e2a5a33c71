/** Reads project files that exist only in memory. */
import assert from 'node:assert/strict';
import { warningsIn } from '../../../../cli/projects/deploy/plan-view.ts';
import { type ProjectReading, readProject } from '../../../../cli/projects/read-project.ts';
import type { ProjectPlan } from '../../../../cli/projects/reading/plan.ts';
import type { Inputs } from '../../../../cli/projects/reading/reading.ts';

interface Options extends Partial<Omit<Inputs, 'answers'>> {
  readonly files?: Readonly<Record<string, string>>;
  readonly answers?: Readonly<Record<string, string>>;
}

export const read = (text: string | Buffer, options?: Options): ProjectReading =>
  readProject(inputsOf(text, options));

export function inputsOf(
  text: string | Buffer,
  { files = {}, answers = {}, ...inputs }: Options = {},
): Inputs {
  const { file = 'project.yaml' } = inputs;
  const all = new Map(Object.entries({ ...files, [file]: text }));
  return {
    file,
    directoryName: 'shop',
    read: (path) => {
      const content = all.get(path.replace(/^\.\//, ''));
      return content === undefined ? null : Buffer.from(content);
    },
    has: (path) => [...all.keys()].some((each) => `${each}/`.startsWith(`${path}/`)),
    isElf: (path) => files[path]?.startsWith('\x7fELF') ?? false,
    matches: () => true,
    environment: {},
    answers: new Map(Object.entries(answers).map(([key, value]) => [key, { value, secret: false }])),
    overridden: new Set(),
    ...inputs,
  };
}

export function planOf(text: string | Buffer, options?: Options): ProjectPlan {
  const { plan, questions } = read(text, options);
  assert.deepEqual(questions, []);
  assert.ok(plan);
  return plan;
}

export const variablesOf = (text: string | Buffer, options?: Options) =>
  planOf(text, options).functions[0]?.config.environment;

export const warningsOf = (text: string, options?: Options): string =>
  warningsIn(read(text, options).findings).join('\n');

export const refusal = (message: RegExp) => ({ name: 'ProjectError', message });

/**
 * Returns a SAM template with one function, Fn.
 * @param properties more lines for the function's Properties
 * @param rest more resources, then more top-level sections
 */
export const sam = (properties: readonly string[], rest = ''): string =>
  `Resources:
  Fn:
    Type: AWS::Serverless::Function
    Properties:
${['Handler: app.handler', 'Runtime: python3.13', ...properties].map((line) => `      ${line}`).join('\n')}
${rest}`;

export const samWith = (variables: readonly string[], rest = ''): string =>
  sam(['Environment:', '  Variables:', ...variables.map((line) => `    ${line}`)], rest);

/**
 * Returns a serverless.yml with one function, fn.
 * @param lines more lines for the function
 * @param provider more lines for the provider section
 */
export const serverless = (lines: readonly string[], provider: readonly string[] = [], rest = ''): string =>
  `service: shop
provider:
${['name: aws', ...provider].map((line) => `  ${line}`).join('\n')}
functions:
  fn:
${['handler: app.handler', ...lines].map((line) => `    ${line}`).join('\n')}
${rest}`;
