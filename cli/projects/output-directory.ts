/** Finds the template in a directory that `cdk synth` or `serverless package` wrote. */
import { existsSync, globSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { CliError, EXIT } from '../exit-codes.ts';

const SERVERLESS_TEMPLATE = 'cloudformation-template-update-stack.json';

/** Returns null for any other directory. Throws `CliError` unless a CDK application has exactly one stack. */
export function templateIn(directory: string): string | null {
  const has = (name: string): boolean => existsSync(join(directory, name));
  if (has(SERVERLESS_TEMPLATE) && has('serverless-state.json')) return join(directory, SERVERLESS_TEMPLATE);
  // An assembly has a file named cdk.out, and an application's own directory has a directory of that name.
  if (!has('manifest.json') || !statSync(join(directory, 'cdk.out'), { throwIfNoEntry: false })?.isFile())
    return null;
  const stacks = globSync(['*.template.json', 'assembly-*/*.template.json'], { cwd: directory })
    .filter((name) => !name.endsWith('.nested.template.json'))
    .sort()
    .map((name) => join(directory, name));
  const [only, other] = stacks;
  if (only !== undefined && other === undefined) return only;
  const problem =
    only === undefined
      ? 'has no stack; run "cdk synth"'
      : `has several stacks; deploy one of ${stacks.join(', ')}`;
  throw new CliError(EXIT.USAGE, `${directory} ${problem}`);
}
