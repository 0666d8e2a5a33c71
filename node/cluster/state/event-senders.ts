/** Finds out whether something is set up to send events to a web server. */
import type { Schedule } from '../../../protocols/schema/schedule.ts';
import { type QualifiedName, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from './state-store.ts';

type Senders = Pick<StateStore, 'schedules' | 'triggers' | 'eventSources' | 'taskNamed'>;

/** Whether a schedule, a trigger or an event source posts to the event path of a version of the function. */
export function hasEventSender(state: Senders, { name, tenant }: QualifiedName): boolean {
  const calls = (sender: Pick<Schedule, 'functionName' | 'tenant'>): boolean =>
    tenantOf(sender) === tenant && state.taskNamed(sender.functionName, tenant)?.name === name;
  // The Fetch runtime takes the event of a plain schedule for its jobs, and the handler of requests never sees it.
  const isForJobs = ({ functionName, parameters, eventBridge }: Schedule): boolean =>
    parameters === null &&
    !eventBridge &&
    state.taskNamed(functionName, tenant)?.deployment?.handler?.fetch !== undefined;
  return (
    state.schedules.all().some(({ schedule }) => calls(schedule) && !schedule.argv && !isForJobs(schedule)) ||
    [...state.triggers.all(), ...state.eventSources.all()].some(({ settings }) => calls(settings))
  );
}
