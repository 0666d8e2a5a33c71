/** The events of a function in serverless.yml: routes, schedules and event sources. */

import { parseJson } from '../../../protocols/input/text.ts';
import { EFFECTS, labelOf, readCron, readInput } from '../aws/lambda-parts.ts';
import { isMapping } from '../reading/document.ts';
import type { PlannedFunction, PlannedRoute, PlannedSchedule, PlannedSource, Unit } from '../reading/plan.ts';
import type { Section } from '../reading/section.ts';
import { readSourceEvent } from './event-sources.ts';
import type { Generated } from './generated.ts';
import { readHttpRoute, readRestRoute } from './routes.ts';
import { PACKAGE_FIRST } from './script.ts';
import { logicalNameOf, type Service } from './service.ts';

type Timing = Omit<PlannedSchedule, 'name' | 'functionName'>;

export function readEvents(
  service: Service,
  key: string,
  definition: Section,
  planned: PlannedFunction,
): Unit {
  const functionName = planned.name;
  const prefix = labelOf(service.name, key);
  const sources: PlannedSource[] = [];
  const counts = new Map<string, number>();
  const routes: PlannedRoute[] = [];
  /** A schedule that a condition leaves out is null, so that the others keep their numbers. */
  const timings: (Timing | null)[] = [];
  const scheduleName = (index: number): string => labelOf(prefix, `${index + 1}`);
  let rules = 0;
  const readSchedules = (event: Section): void => {
    const isLong = isMapping(event.value);
    const kind = isLong && event.get('method').settled() === 'scheduler' ? 'Scheduler' : 'EventsRule';
    const rate = isLong ? event.get('rate') : event;
    for (const expression of rate.isSet ? rate.items() : [rate]) {
      const rule = service.generated(`${logicalNameOf(key)}${kind}Schedule${++rules}`, 'schedule');
      const name = scheduleName(timings.length);
      const exists = service.holdsOrStays(rule.condition, ({ schedules }) => schedules.includes(name));
      timings.push(exists ? readTiming(event, expression, rule) : null);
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
      else if (type === 'eventBridge' && event.get('schedule').isSet)
        timings.push(readEventBridge(service, event));
      else {
        // A trigger's name is its default consumer group, so other kinds of events must not renumber it.
        counts.set(type, (counts.get(type) ?? 0) + 1);
        const name = labelOf(prefix, type, `${counts.get(type)}`);
        sources.push(...readSourceEvent(type, event, { name, planned, functionName }));
      }
    });
  }
  const schedules = timings.flatMap((timing, index) =>
    timing === null ? [] : { ...timing, name: scheduleName(index), functionName },
  );
  return { planned, routes, schedules, sources };
}

function readEventBridge(service: Service, event: Section): Timing {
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
      each.warn(`a change to the rule of an eventBridge event is not applied; ${PACKAGE_FIRST}`);
  return readTiming(event, event.get('schedule'), undefined);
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
