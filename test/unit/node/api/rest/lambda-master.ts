/** Lambda's management API over the real service and state. Only uploads and deployments are faked. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { AliasService } from '../../../../../node/master/functions/alias-service.ts';
import { deleteTask } from '../../../../../node/master/functions/delete-task.ts';
import { LambdaService, type LambdaServiceDependencies } from '../../../../../node/master/lambda/service.ts';
import { SourceService } from '../../../../../node/master/sources/service.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Secret } from '../../../../../protocols/schema/secret.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { stateAtLevel } from '../../cluster/state/fixtures.ts';
import { outcomeOf, startLambda } from './lambda-client.ts';
import { StubNode } from './stub-node.ts';

export const FUNCTIONS = '/2015-03-31/functions';
export const ARN = 'arn:aws:lambda:eu-west-1:000000000000:function';
export const ROLE = 'arn:aws:iam::123456789012:role/r';
export const ZIP = { Runtime: 'python3.12', Handler: 'app.handler', Code: { ZipFile: btoa('PK one') } };
export const DIGEST = 'd'.repeat(64);

type Deploy = LambdaServiceDependencies['deploys']['deploy'];

export async function startManaged(servesUrls = false, level = SUPPORTED_LEVEL) {
  const { stateStore, apply } = stateAtLevel(level);
  let ids = 0;
  /** Commands of fsched's own API. One is committed just ahead of each proposal. */
  const rivals: (() => Command)[] = [];
  /** Like `rivals`, but committed during an upload. */
  const duringUpload: (() => Command)[] = [];
  const commit = (command: Command) => {
    const rival = rivals.shift();
    if (rival) assert.ok(apply(rival()).ok);
    return apply(command);
  };
  const common = {
    stateStore,
    clock: new FakeClock(),
    statusCache: { get: () => undefined },
    propose: async (command: Command) => succeed(commit(command)),
    random: { id: () => `id${++ids}` },
  };
  const secrets = new Map<string, readonly Secret[]>();
  const deploy: Deploy = async (request, _onProgress, write) => {
    const config: Record<string, unknown> = ('changes' in request ? request.changes : request.config) ?? {};
    const name = String('changes' in request ? request.name : config.name);
    const base = stateStore.taskNamed(name, request.tenant) ?? { ...handlerTask(name), createdAtMs: 0 };
    const { image, runtime, handler, time_limit_seconds: seconds, memory_bytes: memoryBytes } = config;
    const source = { registry: 'registry.test', repository: 'app' };
    const code = 'changes' in request ? request.code : request;
    const task = {
      ...base,
      id: `task${++ids}`,
      tenant: request.tenant,
      version: undefined,
      sha256: image ? DIGEST : (code?.sha256 ?? base.sha256),
      settings: { ...base.settings, ...(image ? { image } : {}), ...(runtime ? { runtime } : {}) },
      ...(image
        ? { deployment: { ...base.deployment, image: { source, sha256: DIGEST, handler, variants: [] } } }
        : {}),
      ...(memoryBytes ? { needs: { memoryBytes } } : {}),
    } as unknown as Task;
    if (seconds) Object.assign(task.settings ?? {}, { timeLimitMs: Number(seconds) * 1000 });
    if (request.secrets?.length) secrets.set(name, request.secrets);
    const written =
      (await write?.([request.amend?.(task) ?? task])) ?? assert.fail('an unconditional deployment');
    if (!written.ok) return written;
    return succeed({
      task,
      isNew: true,
      build: 'none',
      commandRuns: [],
      carryOver: null,
      verification: 'loaded',
      dropped: [],
      kept: [],
      warnings: [],
    });
  };
  const service = new LambdaService({
    ...common,
    sources: new SourceService({
      ...common,
      secretService: { seal: async () => succeed([]), open: () => succeed([]) },
      checkSource: async ({ settings }) =>
        settings.sqs?.queueUrl.endsWith('missing') ? fail('no such queue') : succeed(null),
    }),
    aliases: new AliasService({ ...common, load: async () => undefined }),
    deploys: { deploy, secretsOf: ({ name }) => succeed(secrets.get(name) ?? []) },
    files: {
      upload: async (tenant, code) => {
        for (const rival of duringUpload.splice(0)) apply(rival());
        const bytes = await buffer(code);
        return succeed({ tenant, sha256: hash('sha256', bytes), size: bytes.length, uploadedAtMs: 0 });
      },
    },
    tasks: {
      limit: async (taskId, maxRunning) =>
        commit({ type: 'task-limit', taskId, maxRunning }).ok
          ? succeed(undefined)
          : fail({ code: 'NOT_FOUND', message: 'no task' }),
    },
    deleteTask: (id, force) => deleteTask({ id, force }, { ...common, cancel: () => assert.fail() }),
  });
  const stub = new StubNode({ stateStore, apply });
  Object.assign(stub.master, { lambda: service });
  const rest = await startLambda(stub, servesUrls);
  return {
    ...rest,
    service,
    stateStore,
    apply,
    rivals,
    duringUpload,
    json: async (...request: Parameters<typeof rest.send>) => (await rest.send(...request)).json,
    outcome: async (...request: Parameters<typeof rest.send>) => outcomeOf(await rest.send(...request)),
    create: (fields: object = ZIP) =>
      rest.send('POST', FUNCTIONS, { FunctionName: 'f', Role: ROLE, ...fields }),
  };
}

export const column = (rows: unknown, field: string): unknown[] =>
  (rows as Record<string, unknown>[]).map((row) => row[field]);
