/** Routes for the cluster's members and state. */

import type { Static } from 'typebox';
import { unwrap } from '../../../calls/http/errors.ts';
import { CLI_ACCEPT } from '../../../calls/http/http-headers.ts';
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

const ADDED = 'worker node successfully added';

/** The feature level of b2ef38a6, the last release whose `fsched backup` fails on unknown records. */
const RELEASED_CLI_LEVEL = 3;

export function clusterRoutes(app: App, context: RouteContext): void {
  workerRoutes(app, context);
  const { backend } = context;

  app.route({
    method: 'GET',
    url: '/cluster',
    config: { scope: 'read' },
    schema: {
      operationId: 'getCluster',
      tags: ['cluster'],
      summary: 'Show the cluster',
      response: { 200: Cluster, ...masterErrors() },
    },
    handler: async (request) =>
      presentCluster(backend.cluster(request.principal?.tenant), tenantAccessOf(request).within),
  });

  app.route({
    method: 'POST',
    url: '/cluster/backup',
    config: { scope: 'admin', subject: () => 'cluster state', waitsFor: () => 'backup' },
    schema: {
      operationId: 'backUpCluster',
      tags: ['cluster'],
      summary: 'Back up the cluster',
      description:
        'A snapshot of the cluster state and the files it refers to, for `fsched restore`. Only secrets are encrypted. A truncated response is not a valid backup.',
      response: {
        200: RawBody('application/octet-stream', 'The backup.', 'fsched backup 1\n'),
        ...masterErrors(),
      },
    },
    handler: async ({ headers }, reply) => {
      // Older CLIs cannot decode the records of later feature levels. All CLI releases send identical requests, so
      // treat every CLI as an older one.
      const { featureLevel = RELEASED_CLI_LEVEL } = backend.cluster();
      const forReleasedCli = headers.accept === CLI_ACCEPT && featureLevel > RELEASED_CLI_LEVEL;
      const content = unwrap(await backend.backUp({ forReleasedCli }));
      return reply.type('application/octet-stream').header('cache-control', 'no-store').send(content);
    },
  });

  app.route({
    method: 'POST',
    url: '/cluster/master/transfer',
    config: {
      scope: 'operate',
      subject: ({ body }) => (body as Static<typeof HandoverBody>).to ?? 'any voter',
    },
    schema: {
      operationId: 'transferMaster',
      tags: ['cluster'],
      summary: 'Transfer leadership to another voter',
      body: HandoverBody,
      response: { 202: Handover, ...masterErrors(404, 409) },
    },
    handler: async ({ body }, reply) => {
      const { term } = backend.cluster().consensus;
      const { id } = unwrap(await backend.transferMaster(body.to ?? null));
      return reply.code(202).send({ to: id, term });
    },
  });
}

function workerRoutes(app: App, { backend }: RouteContext): void {
  app.route({
    method: 'POST',
    url: '/cluster/worker/add',
    config: { scope: 'admin', subject: ({ body }) => (body as Static<typeof WorkerBody>).host },
    schema: {
      operationId: 'addWorker',
      tags: ['cluster'],
      summary: 'Invite a node into the cluster',
      description:
        'Returns 500 unless a node with a valid join token is listening at the address. The response does not reveal what else is there.',
      body: WorkerBody,
      response: {
        200: MessageBody('The node is a member now.', ADDED),
        ...masterErrors(409),
      },
    },
    handler: async ({ body }) => {
      unwrap(await backend.addWorker(body.host));
      return { message: ADDED };
    },
  });

  app.route({
    method: 'GET',
    url: '/cluster/workers',
    config: { scope: 'read' },
    schema: {
      operationId: 'listWorkers',
      tags: ['cluster'],
      summary: 'List the workers',
      response: { 200: WorkerList, ...masterErrors() },
    },
    handler: async () => ({
      workers: backend.cluster().members.map(({ member, host }) => ({ id: member.id, host })),
    }),
  });

  app.route({
    method: 'GET',
    url: '/cluster/worker/list',
    config: { scope: 'read' },
    schema: {
      operationId: 'listWorkerInformation',
      tags: ['cluster'],
      summary: 'Get the system information of each worker',
      response: { 200: WorkerMap, ...masterErrors() },
    },
    handler: async (request) =>
      presentWorkerMap(backend.cluster(request.principal?.tenant).members, tenantAccessOf(request).within),
  });

  app.route({
    method: 'DELETE',
    url: '/cluster/workers/:id',
    config: { scope: 'admin', subject: ({ params }) => (params as Static<typeof WorkerParams>).id },
    schema: {
      operationId: 'removeWorker',
      tags: ['cluster'],
      summary: 'Remove a member from the cluster',
      params: WorkerParams,
      response: {
        200: RemovedBody,
        ...masterErrors(404, 409),
      },
    },
    handler: async ({ params }) => {
      const { revokedTokens } = unwrap(await backend.removeWorker(params.id));
      return { message: REMOVED, revoked_tokens: [...revokedTokens] };
    },
  });

  app.route({
    method: 'POST',
    url: '/cluster/workers/:id/drain',
    config: {
      scope: 'operate',
      subject: ({ params }) => (params as Static<typeof WorkerParams>).id,
      repeatable: true,
    },
    schema: {
      operationId: 'drainWorker',
      tags: ['cluster'],
      summary: 'Drain or undrain a member',
      params: WorkerParams,
      body: DrainBody,
      response: { 200: Drained, ...masterErrors(404) },
    },
    handler: async ({ params, body }) => {
      unwrap(await backend.drainWorker(params.id, body.drained));
      return { id: params.id, drained: body.drained };
    },
  });

  app.route({
    method: 'PUT',
    url: '/cluster/workers/:id/log-level',
    config: {
      scope: 'admin',
      subject: ({ params, body }) =>
        `${(params as Static<typeof WorkerParams>).id}: ${(body as Static<typeof LogLevelBody>).level}`,
    },
    schema: {
      operationId: 'setLogLevel',
      tags: ['cluster'],
      summary: "Set a member's log level",
      params: WorkerParams,
      body: LogLevelBody,
      response: { 200: ChangedLogLevel, ...masterErrors(400, 404, 413, 415) },
    },
    handler: async ({ params, body }) => {
      unwrap(await backend.setLogLevel(params.id, body.level));
      return { id: params.id, level: body.level };
    },
  });
}
