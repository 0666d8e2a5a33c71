/** STS's GetCallerIdentity, with which Terraform's provider validates credentials and learns the account id. */
import type { IncomingMessage } from 'node:http';
import { LambdaError, STS_PATH } from '../../../calls/http/lambda/errors.ts';
import type { App, RouteContext } from '../routes/context.ts';
import { ACCOUNT } from './management/operation.ts';
import { bodyLimitOf, MAX_JSON_BYTES } from './management/request-body.ts';

const signedBody = bodyLimitOf(MAX_JSON_BYTES);

/** STS clients post to the root path. Only their signature distinguishes them from other requests. */
export const routeSts = ({ method, url = '/', headers }: IncomingMessage): string =>
  url === '/' && method === 'POST' && headers.authorization?.includes('/sts/aws4_request') ? STS_PATH : url;

export function callerIdentityRoute(app: App, { bodies }: RouteContext): void {
  app.route({
    method: 'POST',
    url: STS_PATH,
    config: { local: true, scope: 'read', signedBody },
    schema: { hide: true },
    handler: async ({ principal }, reply) => {
      const action = new URLSearchParams(
        (await bodies.read(reply, reply.request.principal, signedBody)).toString(),
      ).get('Action');
      if (action !== 'GetCallerIdentity')
        throw new LambdaError(
          'BAD_REQUEST',
          'InvalidAction',
          'GetCallerIdentity is the only STS operation of fsched',
        );
      reply.type('text/xml');
      const user = principal?.tokenId;
      const identity = `<Arn>arn:aws:iam::${ACCOUNT}:user/${user}</Arn><UserId>${user}</UserId><Account>${ACCOUNT}</Account>`;
      return `<GetCallerIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><GetCallerIdentityResult>${identity}</GetCallerIdentityResult></GetCallerIdentityResponse>`;
    },
  });
}
