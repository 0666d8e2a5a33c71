/** Routes for scheduled backups. A tenant sees and restores only its own volumes. */

import type { FastifyRequest } from 'fastify';
import {
  type BackupPlan,
  DEFAULT_BACKUP_CRON,
  DEFAULT_KEEP_SECONDS,
} from '../../../../protocols/schema/backup-plan.ts';
import { type Answer, badRequest, conflict, succeed } from '../../../../protocols/schema/outcome.ts';
import { formatIso } from '../../../base/lib/format.ts';
import { unwrap } from '../../../calls/http/errors.ts';
import { tenantAccessOf } from '../../../calls/http/tenancy.ts';
import type { BackupService } from '../../../master/backups/backup-service.ts';
import { UNREADABLE } from '../../../master/backups/volume-restores.ts';
import { clientSignal } from '../request-state.ts';
import {
  BackupList,
  PlanAnswer,
  PlanBody,
  presentPlan,
  RestoreAnswer,
  RestoreBody,
} from '../schemas/backups.ts';
import { masterErrors } from '../schemas/fields.ts';
import { presentVolume, VolumeParams } from '../schemas/volumes.ts';
import { auditSubject, OPERATES_TENANT, visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

/** restic's errors name the repository, which is not a tenant's business. */
function shownTo<T>({ principal }: FastifyRequest, answer: Answer<T>): T {
  const isPrivate = !answer.ok && principal?.tenant && answer.error.message.startsWith(UNREADABLE);
  return unwrap(isPrivate ? conflict(`${UNREADABLE}: ask the cluster's operator`) : answer);
}

export function backupRoutes(app: App, { backend }: RouteContext): void {
  const route = routeGroup(app, 'backups');
  const config = { scope: 'admin', subject: () => 'scheduled backups' } as const;
  const withPlan = async (use: (backups: BackupService) => Promise<Answer<BackupPlan>>) =>
    unwrap(
      await backend.withBackups(async ({ backups }) => {
        const plan = await use(backups);
        return plan.ok ? succeed(presentPlan(plan.value, backups)) : plan;
      }),
    );

  route('GET', '/backups/plan', {
    operationId: 'getBackupPlan',
    summary: 'Show the state of scheduled backups',
    config: { scope: 'admin' },
    response: { 200: PlanAnswer, ...masterErrors(404) },
    handler: () => withPlan(async (backups) => backups.plan()),
  });

  route('PUT', '/backups/plan', {
    operationId: 'putBackupPlan',
    summary: 'Set up scheduled backups',
    description: 'The master creates the repository if there is none, and begins a backup.',
    config: { ...config, subject: ({ body }) => body.repository, waitsFor: () => 'backup' },
    body: PlanBody,
    response: { 200: PlanAnswer, ...masterErrors(409, 422) },
    handler: ({ body }) => {
      const {
        repository: address,
        cron = DEFAULT_BACKUP_CRON,
        timezone = 'UTC',
        keep_seconds: keepSeconds = DEFAULT_KEEP_SECONDS,
        ...credentials
      } = body;
      return withPlan((backups) => backups.setUp({ address, cron, timezone, keepSeconds, credentials }));
    },
  });

  route('DELETE', '/backups/plan', {
    operationId: 'stopBackups',
    summary: 'Stop scheduled backups',
    description: 'The repository is unchanged, and volumes can still be restored from it.',
    config,
    response: { 200: PlanAnswer, ...masterErrors(404) },
    handler: () => withPlan((backups) => backups.turnOff()),
  });

  route('POST', '/backups', {
    operationId: 'requestBackup',
    summary: 'Begin a backup now',
    description: 'It has ended once the state of the plan is no longer `running`.',
    config,
    response: { 202: PlanAnswer, ...masterErrors(404, 409) },
    handler: async (_request, reply) =>
      reply.code(202).send(await withPlan((backups) => backups.requestBackup())),
  });

  route('GET', '/backups', {
    operationId: 'listBackups',
    summary: 'List the backups',
    config: { scope: 'read', waitsFor: () => 'backup' },
    response: { 200: BackupList, ...masterErrors(404, 409) },
    handler: async (request) => ({
      backups: shownTo(request, await backend.withBackups(({ restores }) => restores.list())).map(
        ({ atMs, volumes }) => ({
          finished_at: formatIso(atMs),
          volumes: visibleTo(request, volumes, (each) => each).map(({ name, tenant }) => ({ name, tenant })),
        }),
      ),
    }),
  });

  route('POST', '/volumes/:name/restore', {
    operationId: 'restoreVolume',
    summary: 'Restore a volume from a backup',
    description: 'It works as an import does. After a failure, the volume is unchanged.',
    config: {
      ...OPERATES_TENANT,
      subject: (request) => auditSubject(request, { name: request.body.as ?? request.params.name }),
      waitsFor: () => 'file transfer',
    },
    params: VolumeParams,
    body: RestoreBody,
    response: { 200: RestoreAnswer, ...masterErrors(404, 409) },
    handler: async (request, reply) => {
      const { name } = request.params;
      const { at, as: target = name, force = false } = request.body;
      const atMs = at === undefined ? undefined : Date.parse(at);
      if (Number.isNaN(atMs)) unwrap(badRequest('"at" must be a time such as 2026-01-31T12:00:00Z'));
      const wanted = {
        tenant: tenantAccessOf(request).own,
        name,
        target,
        atMs,
        force,
        signal: clientSignal(reply),
      };
      const { view, savedAtMs } = shownTo(
        request,
        await backend.withBackups(({ restores }) => restores.restore(wanted)),
      );
      return { ...presentVolume(view), backup_finished_at: formatIso(savedAtMs) };
    },
  });
}
