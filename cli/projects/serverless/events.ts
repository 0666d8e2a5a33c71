/** The events of a function in serverless.yml: routes and schedules. */
import { parseJson } from '../../../protocols/input/text.ts';
import { isMapping } from '../document.ts';
import { EFFECTS, labelOf, readCron, readInput } from '../lambda-parts.ts';
import type { PlannedRoute, PlannedSchedule, Unit } from '../plan.ts';
import type { Section } from '../section.ts';
import type { Generated } from './generated.ts';
import { readHttpRoute, readRestRoute } from './routes.ts';
import { PACKAGE_FIRST } from './script.ts';
import { logicalNameOf, type Service } from './service.ts';

type Timing = Omit<PlannedSchedule, 'name' | 'functionName'>;

export function readEvents(service: Service, key: string, definition: Section): Omit<Unit, 'planned'> {
  const functionName = service.functionName(key, definition);
  const routes: PlannedRoute[] = [];
  /** A schedule that a condition leaves out is null, so that the others keep their numbers. */
  const timings: (Timing | null)[] = [];
  let rules = 0;
  const readSchedules = (event: Section): void => {
    const isLong = isMapping(event.value);
    const kind = isLong && event.get('method').settled() === 'scheduler' ? 'Scheduler' : 'EventsRule';
    const rate = isLong ? event.get('rate') : event;
    for (const expression of rate.isSet ? rate.items() : [rate]) {
      const rule = service.generated(`${logicalNameOf(key)}${kind}Schedule${++rules}`, 'schedule');
      timings.push(service.holds(rule.condition) ? readTiming(event, expression, rule) : null);
    }
  };
  for (const item of definition.get('events').items()) {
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
    item.reading.attempt(() => {
      if (type === 'httpApi') routes.push({ ...readHttpRoute(service, event, definition), functionName });
      else if (type === 'http') routes.push(...readRestRoute(service, event, functionName));
      else if (type === 'schedule') readSchedules(event);
      else if (type === 'eventBridge') timings.push(...readEventBridge(service, event));
    });
  }
  const prefix = labelOf(service.name, key);
  const schedules = timings.flatMap((timing, index) =>
    timing === null ? [] : { ...timing, name: labelOf(prefix, `${index + 1}`), functionName },
  );
  return { routes, schedules };
}

function readEventBridge(service: Service, event: Section): Timing[] {
  if (!event.get('schedule').isSet) {
    event.leaveOut(EFFECTS.event);
    return [];
  }
  // The id of such a rule can contain a hash, so any change to one of them counts.
  for (const [id, each] of [...service.resources('Resources'), ...service.resources('extensions')])
    if (
      id.endsWith('EventBridgeRule') &&
      !each.get('Type').isSet &&
      (each.get('Condition').isSet ||
        each
          .get('Properties')
          .keys()
          .some((key) => !/^(?:Name|Description|RoleArn|Tags)$/.test(key)))
    )
      each.refuse(`a change to the rule of an eventBridge event is not supported; ${PACKAGE_FIRST}`);
  return [readTiming(event, event.get('schedule'), undefined)];
}

function readTiming(event: Section, expression: Section, rule: Generated | undefined): Timing {
  const settings = isMapping(event.value) ? event : event.with({});
  const isEnabled = settings.get('enabled').flag() ?? true;
  const state = rule?.property('State')?.required();
  const input = readInput(settings.get('input'));
  return {
    cron: readCron(rule?.property('ScheduleExpression') ?? expression),
    timezone: settings.get('timezone').settled() ?? 'UTC',
    event: rule !== undefined && isMapping(settings.get('input').value) ? withParsedBody(input) : input,
    paused: state === undefined ? !isEnabled : state === 'DISABLED',
  };
}

/** In the structured input of a `schedule` event, the framework parses a `body` that is text. */
function withParsedBody(input: unknown): unknown {
  const { body } = input as { body?: unknown };
  const json = typeof body === 'string' ? parseJson(body) : null;
  return json?.ok ? { ...(input as object), body: json.value.value } : input;
}
