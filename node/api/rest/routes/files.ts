/** Uploads input files, and downloads the output files and return values of runs. Content is always streamed. */
import type { Readable } from 'node:stream';
import type { FastifyReply } from 'fastify';
import type { BlobRef } from '../../../../protocols/schema/files.ts';
import { isTerminal, outputFiles, type Run } from '../../../../protocols/schema/run.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { InvokeAnswer } from '../schemas/deployments.ts';
import { MessageBody, masterErrors, RawBody } from '../schemas/fields.ts';
import {
  FileAnswer,
  FileContent,
  FileList,
  FileParams,
  OutputFileParams,
  presentUpload,
} from '../schemas/files.ts';
import { RunParams } from '../schemas/runs.ts';
import { visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';
import { type RunRequest, visibleRun } from './runs.ts';

export function uploadRoutes(app: App, { master, stateStore }: RouteContext): void {
  const route = routeGroup(app, 'files');

  app.register(async (scope) => {
    scope.removeAllContentTypeParsers();
    scope.addContentTypeParser('*', (_request, _payload, done) => done(null));
    const upload = routeGroup(scope, 'files');
    upload('POST', '/files', {
      operationId: 'uploadFile',
      summary: 'Upload a file',
      description:
        "Stores the request body for 24 hours, as an input for the tenant's runs or as code to deploy.",
      config: { scope: 'submit', waitsFor: () => 'file transfer' },
      options: { validatorCompiler: () => () => true },
      consumes: ['application/octet-stream'],
      body: FileContent,
      response: { 200: FileAnswer, ...masterErrors(404, 409, 507) },
      handler: async (request) => {
        if (/^multipart\/form-data/i.test(request.headers['content-type'] ?? ''))
          throw new ApiError(
            'UNSUPPORTED_MEDIA_TYPE',
            'send the file as the request body, not as a form: curl -X POST -T FILE',
          );
        // Do not destroy the request after an error, because that would also destroy the error response.
        const content = request.raw.iterator({ destroyOnReturn: false });
        const { own } = tenantAccessOf(request);
        return presentUpload(unwrap(await master.run(({ files }) => files.upload(own, content))));
      },
    });
  });

  route('GET', '/files', {
    operationId: 'listFiles',
    summary: 'List uploaded files',
    config: { scope: 'read' },
    response: { 200: FileList, ...masterErrors() },
    handler: async (request) => ({
      files: visibleTo(request, stateStore.files.all(), (file) => file).map(presentUpload),
    }),
  });

  route('DELETE', '/files/:sha256', {
    operationId: 'deleteFile',
    summary: 'Delete an uploaded file',
    description: 'Runs that were already submitted with the file still receive it.',
    config: { scope: 'submit' },
    params: FileParams,
    response: { 200: MessageBody('The file was deleted.', 'file deleted'), ...masterErrors(404) },
    handler: async (request) => {
      const { own } = tenantAccessOf(request);
      unwrap(await master.run(({ files }) => files.delete(own, request.params.sha256)));
      return { message: 'file deleted' };
    },
  });
}

export function outputRoutes(app: App, context: RouteContext): void {
  const { master, runReader } = context;
  const route = routeGroup(app, 'files');

  async function finishedRun(request: RunRequest): Promise<Run> {
    const run = await visibleRun(context, request);
    if (!isTerminal(run))
      throw new ApiError('CONFLICT', `run ${run.spec.id} is still ${run.state}: wait until it finishes`);
    return run;
  }

  async function open(reply: FastifyReply, run: Run, { sha256, size }: BlobRef): Promise<Readable> {
    const content = unwrap(await runReader.openBlob(sha256, tenantOf(run.spec)));
    reply.headers({ 'content-length': size, etag: `"${sha256}"` });
    return content;
  }

  route('GET', '/runs/:run_id/value', {
    operationId: 'getRunValue',
    tags: ['runs'],
    summary: 'Get the return value of a run',
    config: { scope: 'read' },
    params: RunParams,
    response: { 200: InvokeAnswer, ...masterErrors(404, 409) },
    handler: async (request, reply) => {
      const run = await finishedRun(request);
      const { spec, state, result } = run;
      const value = result?.value;
      if (value === undefined)
        throw new ApiError('NOT_FOUND', `run ${spec.id} (${state}) has no return value`);
      const body = 'json' in value ? value.json : await open(reply, run, value);
      return reply
        .headers({ 'fsched-run-id': spec.id, 'x-content-type-options': 'nosniff' })
        .type('application/json; charset=utf-8')
        .send(body);
    },
  });

  route('GET', '/runs/:run_id/files/:name', {
    operationId: 'getRunFile',
    summary: 'Download an output file',
    description: 'The result of the run lists the files with their URLs. Encode a slash in the name as %2F.',
    config: { scope: 'read', waitsFor: () => 'file transfer' },
    params: OutputFileParams,
    response: {
      200: RawBody('application/octet-stream', 'The content of the file.', '42\n'),
      ...masterErrors(404, 409),
    },
    handler: async (request, reply) => {
      const { run_id: id, name } = request.params;
      const run = await finishedRun(request);
      const file = outputFiles(run).find((each) => each.name === name);
      if (file === undefined)
        throw new ApiError(
          'NOT_FOUND',
          run.filesDeleted
            ? `the outputs of run ${id} were deleted`
            : `run ${id} has no output file ${JSON.stringify(name)}`,
        );
      const content = await open(reply, run, file);
      // A browser must never render a function's output in the dashboard's origin.
      return reply
        .headers({ 'content-disposition': 'attachment', 'x-content-type-options': 'nosniff' })
        .type('application/octet-stream')
        .send(content);
    },
  });

  route('DELETE', '/runs/:run_id/files', {
    operationId: 'deleteRunFiles',
    summary: 'Delete the output files of a run',
    config: { scope: 'submit' },
    params: RunParams,
    response: {
      200: MessageBody('The files no longer count against the quota.', 'output files deleted'),
      ...masterErrors(404, 409),
    },
    handler: async (request) => {
      const { spec } = await finishedRun(request);
      unwrap(await master.run(({ files }) => files.deleteOutputs(spec.id)));
      return { message: 'output files deleted' };
    },
  });
}
