/** Routes for the cluster's members and state. */

import { unwrap } from '../../../calls/http/errors.ts';
import { tenantAccessOf } from '../../../calls/http/tenancy.ts';
import {
  ChangedLogLevel,
  Cluster,
  DrainBody,
  Drained,
  Handover,
  HandoverBody,
  LogLevelBody,
  presentCluster,
  presentWorkerMap,
  REMOVED,
  RemovedBody,
  WorkerBody,
  WorkerList,
  WorkerMap,
  WorkerParams,
} from '../schemas/cluster.ts';
import { MessageBody, masterErrors, RawBody } from '../schemas/fields.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const ADDED = 'worker node successfully added';

export function clusterRoutes(app: App, context: RouteContext): void {
  workerRoutes(app, context);
  const route = routeGroup(app, 'cluster');
  const { master, cluster } = context;

  route('GET', '/cluster', {
    operationId: 'getCluster',
    summary: 'Show the cluster',
    config: { scope: 'read' },
    response: { 200: Cluster, ...masterErrors() },
    handler: async (request) =>
      presentCluster(cluster.view(request.principal?.tenant), tenantAccessOf(request).within),
  });

  route('POST', '/cluster/backup', {
    operationId: 'backUpCluster',
    summary: 'Back up the cluster',
    description:
      'A snapshot of the cluster state and the files it refers to, for `fsched restore`. Only secrets are encrypted. A truncated response is not a valid backup.',
    config: { scope: 'admin', subject: () => 'cluster state', waitsFor: () => 'backup' },
    response: {
      200: RawBody('application/octet-stream', 'The backup.', 'fsched backup 1\n'),
      ...masterErrors(),
    },
    handler: async (_request, reply) => {
      const content = unwrap(await master.run(() => cluster.backUp()));
      return reply.type('application/octet-stream').header('cache-control', 'no-store').send(content);
    },
  });

  route('POST', '/cluster/master/transfer', {
    operationId: 'transferMaster',
    summary: 'Transfer leadership to another voter',
    config: { scope: 'operate', subject: ({ body }) => body.to ?? 'any voter' },
    body: HandoverBody,
    response: { 202: Handover, ...masterErrors(404, 409) },
    handler: async ({ body }, reply) => {
      const { term } = cluster.view().consensus;
      const { id } = unwrap(
        await master.run(async ({ leaderTransfer }) => leaderTransfer.begin(body.to ?? null)),
      );
      return reply.code(202).send({ to: id, term });
    },
  });
}

function workerRoutes(app: App, { master, cluster, invite }: RouteContext): void {
  const route = routeGroup(app, 'cluster');

  route('POST', '/cluster/worker/add', {
    operationId: 'addWorker',
    summary: 'Invite a node into the cluster',
    description:
      'Returns 500 unless a node with a valid join token is listening at the address. The response does not reveal what else is there.',
    config: { scope: 'admin', subject: ({ body }) => body.host },
    body: WorkerBody,
    response: {
      200: MessageBody('The node is a member now.', ADDED),
      ...masterErrors(409),
    },
    handler: async ({ body }) => {
      unwrap(await master.run(() => invite(body.host)));
      return { message: ADDED };
    },
  });

  route('GET', '/cluster/workers', {
    operationId: 'listWorkers',
    summary: 'List the workers',
    config: { scope: 'read' },
    response: { 200: WorkerList, ...masterErrors() },
    handler: async () => ({
      workers: cluster.view().members.map(({ member, host }) => ({ id: member.id, host })),
    }),
  });

  route('GET', '/cluster/worker/list', {
    operationId: 'listWorkerInformation',
    summary: 'Get the system information of each worker',
    config: { scope: 'read' },
    response: { 200: WorkerMap, ...masterErrors() },
    handler: async (request) =>
      presentWorkerMap(cluster.view(request.principal?.tenant).members, tenantAccessOf(request).within),
  });

  route('DELETE', '/cluster/workers/:id', {
    operationId: 'removeWorker',
    summary: 'Remove a member from the cluster',
    config: { scope: 'admin', subject: ({ params }) => params.id },
    params: WorkerParams,
    response: {
      200: RemovedBody,
      ...masterErrors(404, 409),
    },
    handler: async ({ params }) => {
      const { revokedTokens } = unwrap(await master.runAndPropagate((role) => role.remove(params.id)));
      return { message: REMOVED, revoked_tokens: [...revokedTokens] };
    },
  });

  route('POST', '/cluster/workers/:id/drain', {
    operationId: 'drainWorker',
    summary: 'Drain or undrain a member',
    config: {
      scope: 'operate',
      subject: ({ params }) => params.id,
      repeatable: true,
    },
    params: WorkerParams,
    body: DrainBody,
    response: { 200: Drained, ...masterErrors(404) },
    handler: async ({ params, body }) => {
      unwrap(await master.run((role) => role.drain(params.id, body.drained)));
      return { id: params.id, drained: body.drained };
    },
  });

  route('PUT', '/cluster/workers/:id/log-level', {
    operationId: 'setLogLevel',
    summary: "Set a member's log level",
    config: {
      scope: 'admin',
      subject: ({ params, body }) => `${params.id}: ${body.level}`,
    },
    params: WorkerParams,
    body: LogLevelBody,
    response: { 200: ChangedLogLevel, ...masterErrors(400, 404, 413, 415) },
    handler: async ({ params, body }) => {
      unwrap(await master.run(() => cluster.setLogLevel(params.id, body.level)));
      return { id: params.id, level: body.level };
    },
  });
}
