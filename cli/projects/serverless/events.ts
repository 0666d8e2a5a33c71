/** The events of a function in serverless.yml: routes and schedules. */
import { isMapping } from '../document.ts';
import { EFFECTS, labelOf, readCron, readInput } from '../lambda-parts.ts';
import type { PlannedRoute, PlannedSchedule, Unit } from '../plan.ts';
import type { Section } from '../section.ts';
import { readHttpRoute, readRestRoute } from './routes.ts';
import type { Service } from './service.ts';

type Timing = Omit<PlannedSchedule, 'name' | 'functionName'>;

/** Reads a function's routes and schedules. Schedule names start with `prefix`. */
export function readEvents(
  service: Service,
  functionName: string,
  events: Section,
  prefix: string,
): Omit<Unit, 'planned'> {
  const routes: PlannedRoute[] = [];
  const timings: Timing[] = [];
  for (const item of events.items()) {
    if (!isMapping(item.value)) {
      item.report(EFFECTS.event);
      continue;
    }
    const [first, second] = item.entries();
    // A second key means too little indentation: a setting such as `authorizer` has become a sibling of the event
    // type.
    if (second !== undefined) item.refuse(`an event has one key; indent ${second[0]} under ${first?.[0]}`);
    if (first === undefined) continue;
    const [type, event] = first;
    events.reading.attempt(() => {
      if (type === 'httpApi') routes.push({ ...readHttpRoute(service, event), functionName });
      else if (type === 'http')
        routes.push(...readRestRoute(service, event).map((route) => ({ ...route, functionName })));
      else if (type === 'schedule') timings.push(...readSchedule(event, 'rate'));
      else if (type === 'eventBridge' && event.get('schedule').isSet)
        timings.push(...readSchedule(event, 'schedule'));
      else event.report(/^(?:sqs|rabbitmq|kafka|msk)$/.test(type) ? EFFECTS.queue : EFFECTS.event);
    });
  }
  const schedules = timings.map((timing, index) => ({
    ...timing,
    name: labelOf(prefix, `${index + 1}`),
    functionName,
  }));
  return { routes, schedules };
}

function readSchedule(event: Section, key: string): Timing[] {
  if (!isMapping(event.value))
    return [{ cron: readCron(event), timezone: 'UTC', event: undefined, paused: false }];
  for (const transform of ['inputPath', 'inputTransformer'].map((name) => event.get(name)))
    if (transform.isSet)
      transform.refuse('the event of a schedule cannot be transformed; give it as "input"');
  const shared = {
    timezone: event.get('timezone').settled() ?? 'UTC',
    event: readInput(event.get('input')),
    paused: event.get('enabled').flag() === false,
  };
  const expressions = event.get(key).isSet ? event.get(key).items() : [event.get(key)];
  event.skip('name', 'description', 'method');
  event.reportRest();
  return expressions.map((expression) => ({ ...shared, cron: readCron(expression) }));
}
