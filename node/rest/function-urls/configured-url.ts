/** URLs that were configured through Lambda's API. Such URLs belong to a function or alias, and not to a version. */
import { hostPrefixOf } from '../../../protocols/schema/function-url.ts';
import { type LambdaResource, urlAccessOf } from '../../../protocols/schema/lambda.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { ApiError } from '../errors.ts';
import type { Destination } from './lookup.ts';

export const referenceOfResource = ({ functionName, alias }: LambdaResource): string =>
  alias === null ? functionName : `${functionName}@${alias}`;

/**
 * Returns the destination of a configured URL, or null if the resource has no usable URL.
 * @param task the version that the resource's function or alias resolves to
 */
export function configuredEndpoint(resource: LambdaResource, task: Task): Destination | null {
  const { tenant, alias, url } = resource;
  const configured = urlAccessOf(resource);
  if (url === null || configured === null) return null;
  if (configured === 'denied') {
    const message =
      'this URL has no permission for public access; add one for lambda:InvokeFunctionUrl, or use AWS_IAM';
    return { type: 'unknown', cors: url.cors, error: new ApiError('FORBIDDEN', message) };
  }
  // A function that was deployed with "--url token" must not become public.
  const access = alias === null && task.settings?.url === 'token' ? 'token' : configured;
  const payload = task.settings?.urlPayload ?? '2.0';
  const urlId = hostPrefixOf(url.label, tenant);
  return { type: 'endpoint', tenant, urlId, access, payload, cors: url.cors, task, match: null };
}
