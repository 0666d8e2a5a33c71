/** Routes for volumes. A deploy creates them. */

import type { FastifyRequest } from 'fastify';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { unwrap } from '../../../calls/http/errors.ts';
import { sees, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import type { VolumeView } from '../../../master/volumes/volume-service.ts';
import { clientSignal } from '../request-state.ts';
import { MessageBody, masterErrors, RawBody } from '../schemas/fields.ts';
import { FileContent } from '../schemas/files.ts';
import { ImportQuery, presentVolume, VolumeAnswer, VolumeList, VolumeParams } from '../schemas/volumes.ts';
import { OPERATES_TENANT } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const nameOf = (request: FastifyRequest) => ({
  tenant: tenantAccessOf(request).own,
  name: (request.params as { name: string }).name,
});
const AUDITED = {
  ...OPERATES_TENANT,
  subject: (request: FastifyRequest) => `${nameOf(request).name} of tenant ${nameOf(request).tenant}`,
  waitsFor: () => 'file transfer',
};

export function volumeRoutes(app: App, { master }: RouteContext): void {
  const route = routeGroup(app, 'volumes');

  route('GET', '/volumes', {
    operationId: 'listVolumes',
    summary: 'List volumes',
    config: { scope: 'read' },
    response: { 200: VolumeList, ...masterErrors() },
    handler: async (request) => {
      const reach = tenantAccessOf(request);
      const views = await master.run<VolumeView[]>(({ volumes }) =>
        volumes.list((each) => sees(reach, each)).then((all) => succeed(all)),
      );
      return { volumes: unwrap(views).map(presentVolume) };
    },
  });

  route('POST', '/volumes/:name/export', {
    operationId: 'exportVolume',
    summary: 'Download a volume',
    description:
      'Its function stops, and calls wait, while the node writes the archive. The response begins after that.',
    config: AUDITED,
    params: VolumeParams,
    response: {
      200: RawBody('application/x-tar', 'The files, as a tar archive.', '…'),
      ...masterErrors(404, 409),
    },
    handler: async (request, reply) => {
      const { size, content } = unwrap(
        await master.run(({ volumeTransfers }) =>
          volumeTransfers.export(nameOf(request), clientSignal(reply)),
        ),
      );
      return reply.type('application/x-tar').header('content-length', size).send(content);
    },
  });

  route('POST', '/volumes/:name/accept', {
    operationId: 'acceptVolume',
    summary: 'Accept that a volume went back in time',
    description: 'Ends the warning. No file changes.',
    config: { ...OPERATES_TENANT, subject: AUDITED.subject },
    params: VolumeParams,
    response: { 200: VolumeAnswer, ...masterErrors(404, 409) },
    handler: async (request) =>
      presentVolume(unwrap(await master.run(({ volumes }) => volumes.accept(nameOf(request))))),
  });

  app.register(async (scope) => {
    scope.removeAllContentTypeParsers();
    scope.addContentTypeParser('*', (_request, _payload, done) => done(null, ''));
    routeGroup(scope, 'volumes')('PUT', '/volumes/:name', {
      operationId: 'importVolume',
      summary: 'Create or replace a volume from an archive',
      description:
        'The request body is a tar archive, which may be gzipped. After a failure, the volume is unchanged.',
      config: AUDITED,
      consumes: ['application/octet-stream'],
      params: VolumeParams,
      querystring: ImportQuery,
      body: FileContent,
      response: { 200: VolumeAnswer, ...masterErrors(404, 409) },
      handler: async (request, reply) => {
        const { node, size_bytes: sizeBytes, force = false } = request.query;
        const content = request.raw.iterator({ destroyOnReturn: false });
        const wanted = { ...nameOf(request), content, node, sizeBytes, force, signal: clientSignal(reply) };
        return presentVolume(
          unwrap(await master.run(({ volumeTransfers }) => volumeTransfers.import(wanted))),
        );
      },
    });
  });

  route('DELETE', '/volumes/:name', {
    operationId: 'deleteVolume',
    summary: 'Delete a volume and its files',
    description: 'The request is refused while the newest version of a function mounts it.',
    config: AUDITED,
    params: VolumeParams,
    response: { 200: MessageBody('The volume was deleted.', 'volume deleted'), ...masterErrors(404, 409) },
    handler: async (request) => {
      unwrap(await master.run(({ volumes }) => volumes.delete(nameOf(request))));
      return { message: 'volume deleted' };
    },
  });
}
