/** The events of a SAM function: routes and schedules. */
import { EFFECTS, labelOf, readCron, readInput } from '../lambda-parts.ts';
import {
  type PlannedFunction,
  type PlannedRoute,
  type PlannedSchedule,
  referenceTo,
  type Unit,
} from '../plan.ts';
import type { Section } from '../section.ts';
import { readRoute } from './apis.ts';
import type { Template } from './template.ts';

/** Reads a function's routes and schedules. Schedule names start with `prefix`. */
export function readEvents(
  template: Template,
  planned: PlannedFunction,
  events: Section,
  prefix: string,
): Omit<Unit, 'planned'> {
  const functionName = referenceTo(planned);
  const routes: PlannedRoute[] = [];
  const schedules: PlannedSchedule[] = [];
  for (const [key, event] of events.entries()) {
    events.reading.attempt(() => {
      if (!event.isSet) return;
      const type = event.get('Type').required();
      const properties = event.get('Properties');
      if (type === 'Api' || type === 'HttpApi')
        routes.push({ ...readRoute(template, type, properties), functionName });
      else if (type === 'Schedule' || type === 'ScheduleV2')
        schedules.push({ ...readSchedule(type, properties), name: labelOf(prefix, key), functionName });
      else
        event.report(
          `${type}: ${/^(?:SQS|MQ|MSK|SelfManagedKafka)$/.test(type) ? EFFECTS.queue : EFFECTS.event}`,
        );
    });
  }
  return { routes, schedules };
}

function readSchedule(type: string, properties: Section): Omit<PlannedSchedule, 'name' | 'functionName'> {
  for (const limit of ['StartDate', 'EndDate'].map((key) => properties.get(key)))
    if (limit.isSet) limit.refuse('a schedule cannot be limited to a period; remove the date');
  const schedule = {
    cron: readCron(properties.get(type === 'Schedule' ? 'Schedule' : 'ScheduleExpression')),
    timezone: properties.get('ScheduleExpressionTimezone').settled() ?? 'UTC',
    event: readInput(properties.get('Input')),
    paused: properties.get('Enabled').flag() === false || properties.get('State').settled() === 'DISABLED',
  };
  properties.skip('Name', 'Description');
  properties.reportRest();
  return schedule;
}
