/** Routes for scheduled backups. A tenant sees and restores only its own volumes. */

import type { FastifyRequest } from 'fastify';
import type { Static } from 'typebox';
import type { BackupPlan } from '../../../../protocols/schema/backup-plan.ts';
import { type Answer, badRequest, succeed } from '../../../../protocols/schema/outcome.ts';
import { formatIso } from '../../../base/lib/format.ts';
import { failureToError, unwrap } from '../../../calls/http/errors.ts';
import { tenantAccessOf } from '../../../calls/http/tenancy.ts';
import type { BackupService } from '../../../master/backups/backup-service.ts';
import type { SetUpRequest } from '../../../master/backups/backup-setup.ts';
import { clientSignal } from '../request-state.ts';
import {
  BackupList,
  PlanAnswer,
  PlanBody,
  PlanPreview,
  PromotionAnswer,
  presentPlan,
  RestoreAnswer,
  RestoreBody,
} from '../schemas/backups.ts';
import { masterErrors } from '../schemas/fields.ts';
import { presentVolume, VolumeParams } from '../schemas/volumes.ts';
import { auditSubject, OPERATES_TENANT, visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

function shownTo<T>({ principal }: FastifyRequest, answer: Answer<T>): T {
  if (answer.ok || !principal?.tenant) return unwrap(answer);
  const { message, tenantMessage = message } = answer.error;
  throw failureToError({ ...answer.error, message: tenantMessage });
}

function requestOf({
  repository,
  cron,
  timezone,
  keep_seconds,
  ...credentials
}: Static<typeof PlanBody>): SetUpRequest {
  return {
    address: repository,
    credentials,
    ...(cron !== undefined && { cron }),
    ...(timezone !== undefined && { timezone }),
    ...(keep_seconds !== undefined && { keepSeconds: keep_seconds }),
  };
}

export function backupRoutes(app: App, { master }: RouteContext): void {
  const route = routeGroup(app, 'backups');
  const config = { scope: 'admin', subject: () => 'scheduled backups' } as const;
  const withPlan = async (use: (backups: BackupService) => Promise<Answer<BackupPlan>>) =>
    unwrap(
      await master.run(async ({ backups }) => {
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
    handler: ({ body }) => withPlan((backups) => backups.setUp(requestOf(body))),
  });

  route('POST', '/backups/plan/preview', {
    operationId: 'previewBackupPlan',
    summary: 'List the backups that other settings would delete',
    description: 'It changes nothing.',
    config: { ...config, subject: ({ body }) => body.repository, waitsFor: () => 'backup' },
    body: PlanBody,
    response: { 200: PlanPreview, ...masterErrors(409, 422) },
    handler: async ({ body }) => {
      const deleted = unwrap(await master.run(({ backups }) => backups.preview(requestOf(body))));
      return { deleted: deleted.map(({ atMs }) => formatIso(atMs)) };
    },
  });

  route('POST', '/cluster/promote', {
    operationId: 'promoteCluster',
    summary: 'Make a restored cluster the real one',
    description:
      'Its backups, triggers, heartbeats and messages about problems resume. Any other cluster is unchanged.',
    config: { ...config, subject: () => 'restored cluster', waitsFor: () => 'backup' },
    response: { 200: PromotionAnswer, ...masterErrors(409, 422) },
    handler: async () =>
      unwrap(
        await master.run(async ({ backups }) => {
          const wasPaused = backups.state === 'paused';
          const promoted = await backups.promote();
          return promoted.ok ? succeed({ backups_resumed: wasPaused }) : promoted;
        }),
      ),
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
      backups: shownTo(request, await master.run(({ restores }) => restores.list())).map(
        ({ atMs, isComplete, isStateComplete, volumes }) => ({
          finished_at: formatIso(atMs),
          complete: isComplete ?? null,
          ...(isStateComplete !== undefined && { has_state: isStateComplete }),
          volumes: visibleTo(request, volumes, (each) => each).map(
            ({ name, tenant, isComplete: complete }) => ({
              name,
              tenant,
              ...(complete !== undefined && { complete }),
            }),
          ),
        }),
      ),
    }),
  });

  route('POST', '/volumes/:name/restore', {
    operationId: 'restoreVolume',
    summary: 'Restore a volume from a backup',
    description:
      "Without `as`, all volumes of the volume's function are replaced at once, from one backup. After a failure, none has changed.",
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
      const { at, as: target, force = false } = request.body;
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
      const { view, savedAtMs, others } = shownTo(
        request,
        await master.run(({ restores }) => restores.restore(wanted)),
      );
      return { ...presentVolume(view), backup_finished_at: formatIso(savedAtMs), restored_with: [...others] };
    },
  });
}
