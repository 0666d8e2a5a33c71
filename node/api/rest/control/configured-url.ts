/** URLs that were configured through Lambda's API. Such URLs belong to a function or alias, and not to a version. */
import { hostPrefixOf } from '../../../../protocols/schema/function-url.ts';
import { type LambdaResource, urlAccessOf } from '../../../../protocols/schema/lambda.ts';
import type { Host } from '../../../calls/entries/urls/host.ts';
import type { ResolvedTask } from '../../../calls/routing/types.ts';

export const referenceOfResource = ({ functionName, alias }: LambdaResource): string =>
  alias === null ? functionName : `${functionName}@${alias}`;

/**
 * Returns what a configured URL serves, or null if the resource has no usable URL.
 * @param task the version that the resource's function or alias resolves to
 */
export function configuredHost(resource: LambdaResource, task: ResolvedTask): Host | null {
  const { tenant, alias, url } = resource;
  const configured = urlAccessOf(resource);
  if (url === null || configured === null) return null;
  if (configured === 'denied') {
    const message =
      'this URL has no permission for public access; add one for lambda:InvokeFunctionUrl, or use AWS_IAM';
    return { type: 'refused', cors: url.cors, failure: { code: 'FORBIDDEN', message } };
  }
  // A function that was deployed with "--url token" must not become public.
  const access = alias === null && task.settings?.url === 'token' ? 'token' : configured;
  const urlId = hostPrefixOf(url.label, tenant);
  return { type: 'function', tenant, urlId, access, cors: url.cors, task };
}
