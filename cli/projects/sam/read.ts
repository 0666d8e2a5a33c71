/** Turns a template into a plan. A plain CloudFormation template is a SAM template without SAM's resource types. */

import { applyInvokePolicies } from '../aws/invoke-policies.ts';
import { assemble, labelOf } from '../aws/lambda-parts.ts';
import { readUrl } from '../cloudformation/aliases.ts';
import { Draft } from '../cloudformation/draft.ts';
import { readEventConfig } from '../cloudformation/event-configs.ts';
import { readFunction } from '../cloudformation/functions.ts';
import { readPackaged } from '../cloudformation/packaged.ts';
import { readCallers, readPlainFunctions } from '../cloudformation/read.ts';
import { policiesOfRole, withManagedPolicies } from '../cloudformation/roles.ts';
import { readTiming } from '../cloudformation/schedules.ts';
import { FUNCTION, SAM_FUNCTION, Template } from '../cloudformation/template.ts';
import { type Data, fieldOf } from '../reading/document.ts';
import {
  type PlannedSchedule,
  type PlannedSource,
  type ProjectPlan,
  referenceTo,
  type Unit,
} from '../reading/plan.ts';
import type { Reading } from '../reading/reading.ts';
import type { Section } from '../reading/section.ts';
import { judge } from '../reading/verdicts.ts';
import { type ApiEvent, readApiEvent, readSamApis } from './apis.ts';
import { readSourceEvent } from './event-sources.ts';
import { applyGlobals, IMPLICIT_APIS } from './globals.ts';
import { readSamConfig } from './samconfig.ts';
import { SAM_RESOURCES, SAM_SECTIONS } from './verdicts.ts';

const TRANSFORMS = ['AWS::Serverless-2016-10-31', 'AWS::LanguageExtensions'];

export function readTemplate(document: Data, reading: Reading): ProjectPlan {
  const template = openTemplate(document, reading);
  const { root, resources } = template;
  for (const transform of root.get('Transform').items())
    if (!TRANSFORMS.includes(transform.required()))
      transform.refuse(
        `the macro ${transform.required()} runs only in CloudFormation; deploy the output of "aws cloudformation get-template --template-stage Processed"`,
      );
  for (const name of root.get('Parameters').keys()) reading.knownKeys.add(name);
  const functions = resources
    .ofType(SAM_FUNCTION)
    .flatMap((id) => reading.attempt(() => resources.use(id) && readSamFunction(template, id)) ?? []);
  const draft = new Draft(template.name, [...functions, ...readPlainFunctions(template)]);
  const events = functions.flatMap((each) => each.apiEvents);
  readCallers(resources, draft, () => readSamApis(resources, draft, events));
  for (const { planned, eventConfig } of functions) {
    const current = draft.units.find((unit) => unit.planned.name === planned.name)?.planned ?? planned;
    readEventConfig(eventConfig, current, draft);
  }
  readInvokePolicies(template, draft);
  const [nested] = resources.ofType(/^AWS::(?:CloudFormation::Stack|Serverless::Application)$/);
  if (nested !== undefined && draft.units.length === 0 && reading.questions.size === 0)
    resources
      .get(nested)
      .refuse(
        'a nested stack is not deployed, and this template has no functions; deploy the template of the nested stack',
      );
  resources.finish();
  judge(root, SAM_SECTIONS);
  return assemble(template.name, draft.units, reading);
}

function readInvokePolicies(template: Template, draft: Draft): void {
  const { resources } = template;
  for (const id of resources
    .used()
    .filter((each) => [FUNCTION, SAM_FUNCTION].includes(resources.typeOf(each) ?? ''))) {
    const role = resources.properties(id).get('Role');
    // SAM ignores `Policies` beside a role.
    const policies =
      role.raw === undefined
        ? withManagedPolicies(resources, resources.properties(id).get('Policies'))
        : policiesOfRole(resources, role);
    const name = resources.reading.unasked(() => template.functionName(id));
    if (name !== undefined) applyInvokePolicies(policies, name, draft);
  }
}

function openTemplate(document: Data, reading: Reading): Template {
  const { inputs } = reading;
  const packaged = readPackaged(inputs);
  const config = readSamConfig(inputs);
  const implicit = Object.entries(IMPLICIT_APIS).filter(
    ([, id]) => !fieldOf(fieldOf(document, 'Resources'), id),
  );
  return new Template(applyGlobals(document), reading, {
    stackName: inputs.name ?? packaged?.stackName ?? config.stackName ?? inputs.directoryName,
    region: inputs.region ?? reading.given('AWS::Region') ?? packaged?.region ?? config.region,
    parameters: config.parameters,
    packaged,
    verdicts: SAM_RESOURCES,
    places: new Map(implicit.map(([kind, id]) => [id, `Globals.${kind}`])),
  });
}

function readSamFunction(
  template: Template,
  id: string,
): Unit & { readonly apiEvents: readonly ApiEvent[]; readonly eventConfig: Section } {
  const { resources } = template;
  const properties = resources.properties(id);
  const base = readFunction(template, id);
  const alias = properties.get('AutoPublishAlias').settled();
  const url = properties.get('FunctionUrlConfig');
  const planned = { ...base, alias, config: { ...base.config, ...(url.isSet && readUrl(url, alias)) } };
  const functionName = referenceTo(planned);
  const apiEvents: ApiEvent[] = [];
  const schedules: PlannedSchedule[] = [];
  const sources: PlannedSource[] = [];
  for (const [key, event] of properties.get('Events').entries())
    resources.reading.attempt(() => {
      if (!event.isSet) return;
      const type = event.get('Type').required();
      const settings = event.get('Properties');
      const name = labelOf(labelOf(template.name, id), key);
      if (type === 'Api' || type === 'HttpApi') {
        const read = readApiEvent(resources, type, settings, functionName);
        if (read !== undefined) apiEvents.push(read);
      } else if (type === 'Schedule' || type === 'ScheduleV2') {
        const expression = settings.get(type === 'Schedule' ? 'Schedule' : 'ScheduleExpression');
        schedules.push({ ...readTiming(settings, expression, settings), name, functionName });
      } else sources.push(...readSourceEvent(type, event, { name, planned, functionName }));
    });
  return {
    planned,
    routes: [],
    schedules,
    sources,
    apiEvents,
    eventConfig: properties.get('EventInvokeConfig'),
  };
}
