/** EventBridge's rules and EventBridge Scheduler's schedules. */
import { EFFECTS, labelOf, readCron, readInput } from '../aws/lambda-parts.ts';
import type { PlannedSchedule } from '../reading/plan.ts';
import type { Section } from '../reading/section.ts';
import type { Draft } from './draft.ts';
import type { Resources } from './resources.ts';

type Timing = Omit<PlannedSchedule, 'name' | 'functionName'>;

/** Reads a schedule's time and state from `properties`, and its event from `target`. */
export function readTiming(properties: Section, expression: Section, target: Section): Timing {
  const input = target.get('Input');
  const event = readInput(input);
  if (JSON.stringify(event ?? null).includes('<aws.scheduler.'))
    input.report('attributes such as <aws.scheduler.scheduled-time> are sent as written, not replaced');
  return {
    cron: readCron(expression),
    timezone: properties.get('ScheduleExpressionTimezone').settled() ?? 'UTC',
    event,
    paused: properties.get('Enabled').flag() === false || properties.get('State').settled() === 'DISABLED',
  };
}

export function readSchedules(resources: Resources, draft: Draft): void {
  const read = (id: string, properties: Section, targets: readonly Section[]): string | null => {
    const found = targets.map((target) => ({
      target,
      functionName: draft.target(target.get('Arn'))?.reference,
    }));
    if (found.every(({ functionName }) => functionName === undefined))
      return `${resources.typeOf(id)} is ${EFFECTS.resource}`;
    const expression = properties.get('ScheduleExpression');
    if (!expression.isSet) return EFFECTS.event;
    const schedules = found.flatMap(({ target, functionName }, index) => {
      const timing = readTiming(
        properties,
        expression,
        functionName === undefined ? target.with({}) : target,
      );
      if (functionName === undefined) target.leaveOut(EFFECTS.foreign);
      const name = labelOf(draft.name, id, ...(index === 0 ? [] : [`${index + 1}`]));
      return functionName === undefined ? [] : [{ ...timing, name, functionName }];
    });
    resources.requireAnswers(schedules);
    resources.judge(id);
    for (const schedule of schedules) draft.addSchedule(schedule);
    return null;
  };
  resources.each('AWS::Events::Rule', (id, rule) => read(id, rule, rule.get('Targets').items()));
  resources.each('AWS::Scheduler::Schedule', (id, schedule) => read(id, schedule, [schedule.get('Target')]));
}
