/** Gives a function with `--calls` its own endpoint of the API, and the variables with which clients find it. */
import { randomBytes } from 'node:crypto';
import { readFile, rm } from 'node:fs/promises';
import { callerOf, NO_CALLS } from '../../../protocols/schema/callers.ts';
import { messageOf } from '../../../protocols/schema/outcome.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import { receiveSocket } from '../../base/net/descriptor-channel.ts';
import { PRIVATE_PORT_ON_NODE } from '../../code/runtimes/http/runtime.ts';
import { apiPathOf } from '../isolation/work-directory.ts';
import { CREDENTIALS_PATH, instanceIdOf, type Origin } from '../process/instance-apis.ts';
import { notStarted } from '../process/launch.ts';
import { PREPARED, type RunContext, type StepFactory, type Variables } from './step.ts';

const API_HOST = '127.0.0.1';
const API_PORT = PRIVATE_PORT_ON_NODE + 1;
/** AWS's clients refuse to work without a region. */
const DEFAULT_REGION = 'us-east-1';

/**
 * AWS's clients ask a container's endpoint for credentials only after they have found none in the environment or in a
 * file, so a function's own keys always win. But they ask it before EC2's metadata service.
 * @param own the function's variables, which override these
 * @param reachesRole whether the function can get the credentials of an EC2 instance's role
 */
export function apiVariables(port: number, token: string, own: Variables, reachesRole = false): Variables {
  const url = `http://${API_HOST}:${port}`;
  const region = own.AWS_REGION ?? own.AWS_DEFAULT_REGION ?? DEFAULT_REGION;
  const hasOwnEndpoint =
    Object.keys(own).some((name) => name.startsWith('AWS_CONTAINER_')) ||
    (reachesRole && own.AWS_EC2_METADATA_DISABLED?.toLowerCase() !== 'true');
  return {
    FSCHED_API: url,
    FSCHED_API_TOKEN: token,
    AWS_ENDPOINT_URL_LAMBDA: url,
    AWS_REGION: region,
    AWS_DEFAULT_REGION: region,
    ...(!hasOwnEndpoint && {
      AWS_CONTAINER_CREDENTIALS_FULL_URI: url + CREDENTIALS_PATH,
      AWS_CONTAINER_AUTHORIZATION_TOKEN: token,
    }),
  };
}

/** Exempts the endpoint from the function's proxy, which would otherwise get its events and its token. */
export function proxyExemption(own: Variables): Variables {
  if (!Object.keys(own).some((name) => /^(?:http|all)_proxy$/i.test(name) && own[name])) return {};
  // Some clients read one spelling first, and some the other. Few understand a port.
  const extended = (list = ''): string => (list.trim() === '*' ? list : `${list}${list && ','}${API_HOST}`);
  return {
    no_proxy: extended(own.no_proxy || own.NO_PROXY),
    NO_PROXY: extended(own.NO_PROXY || own.no_proxy),
  };
}

/** Nitro instances name Amazon as their vendor, and Xen instances in the version of their firmware. */
async function isEc2(): Promise<boolean> {
  const identity = await readFile('/sys/class/dmi/id/modalias', 'utf8').catch(() => '');
  return /amazon/i.test(identity);
}

function fixedOrigins({ job, resident }: RunContext): readonly Origin[] | null {
  if (job.kind === 'worker') return [];
  if (resident !== undefined || !('runId' in job)) return null;
  return [{ id: job.runId, traceparent: job.traceparent, callers: job.callers }];
}

export const identityStep: StepFactory = (run, { isolator, instanceApis }) => {
  const { identity, deployment } = run.process;
  if (identity === undefined || run.job.kind === 'build' || run.job.kind === 'compile') return null;
  const path = apiPathOf(run.directory);
  let served: Promise<Cancel | undefined> | undefined;
  return {
    async prepare(plan) {
      const isOnNetwork = isolator.sharesNetwork(plan.access);
      const lack = isolator.lacks.calls ?? (isOnNetwork ? isolator.lacks.privatePort : undefined);
      if (lack !== undefined) return notStarted(`${NO_CALLS} on this node: ${lack}`);
      const port = deployment?.handler?.port === API_PORT ? API_PORT + 1 : API_PORT;
      const token = `fsi_${randomBytes(32).toString('hex')}`;
      if (isOnNetwork) plan.access.privatePort = PRIVATE_PORT_ON_NODE;
      plan.access.api = { port, path };
      const reachesRole = isOnNetwork && !plan.access.isConfined && (await isEc2());
      plan.defaultVariables = (own) => apiVariables(port, token, own, reachesRole);
      plan.amendedVariables = proxyExemption;
      const instance = {
        id: instanceIdOf(run.name, run.attempt),
        caller: callerOf({ tenant: run.policy.tenant?.name ?? DEFAULT_TENANT, name: identity.name }),
        calls: identity.calls,
        token,
        origins: fixedOrigins(run),
      };
      plan.control.onStart(() => {
        served = receiveSocket(path).then(
          (handle) =>
            instanceApis.add({ identity: instance, handle, ownOrigins: () => run.resident?.origins() ?? [] }),
          (error: unknown) =>
            void plan.control.stop(`the node could not open the endpoint for --calls: ${messageOf(error)}`),
        );
      });
      return PREPARED;
    },
    async cleanup() {
      (await served)?.();
      await rm(path, { force: true });
    },
  };
};
