/** Schedules, webhooks and triggers. */

import { type Answer, succeed } from '../../../../protocols/schema/outcome.ts';
import type { QualifiedName } from '../../../../protocols/schema/tenant.ts';
import { resolveSchedule } from '../../../master/names.ts';
import { type ScheduleView, viewSchedule } from '../../../master/triggers/schedule-service.ts';
import { viewWebhooks } from '../../../master/triggers/webhook-service.ts';
import type { TriggersBackend } from '../../rest/backend.ts';
import type { BackendDependencies } from './dependencies.ts';
import type { MasterAccess } from './master-access.ts';

export function triggersBackend(deps: BackendDependencies, access: MasterAccess): TriggersBackend {
  return {
    schedules(): readonly ScheduleView[] {
      const { stateStore, master } = deps;
      return stateStore.schedules
        .all()
        .map((state) => viewSchedule(state, stateStore, master()?.cronRunner ?? null));
    },

    scheduleNamed(name: QualifiedName): Answer<ScheduleView> {
      const { stateStore, master } = deps;
      const state = resolveSchedule(stateStore, name);
      return state.ok ? succeed(viewSchedule(state.value, stateStore, master()?.cronRunner ?? null)) : state;
    },

    createSchedule: (request, by) => access.run((master) => master.schedules.create(request, by)),
    pauseSchedule: (name, paused) => access.run((master) => master.schedules.pause(name, paused)),
    deleteSchedule: (name) => access.run((master) => master.schedules.delete(name)),
    webhooks: () => viewWebhooks(deps.stateStore, deps.master()?.webhookSender ?? null),
    createWebhook: (request, by) => access.run((master) => master.webhooks.create(request, by)),
    deleteWebhook: (name) => access.run((master) => master.webhooks.delete(name)),

    eventSources: () =>
      deps.master()?.sources.list() ??
      deps.stateStore.eventSources.all().map((source) => ({ source, status: null })),
    changeSources: (change) => access.run((master) => change(master.sources)),

    triggers: () =>
      deps.stateStore.triggers
        .all()
        .map((trigger) => deps.master()?.triggers.view(trigger) ?? { trigger, status: null }),

    createTrigger: (request) => access.run((master) => master.triggers.create(request)),
    deleteTrigger: (name) => access.run((master) => master.triggers.remove(name)),
  };
}
