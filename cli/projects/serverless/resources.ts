/** The plain CloudFormation under `resources`, which can add routes, URLs and schedules to the service's functions. */
import { applyInvokePolicies } from '../aws/invoke-policies.ts';
import { Draft } from '../cloudformation/draft.ts';
import { readCallers } from '../cloudformation/read.ts';
import { Resources } from '../cloudformation/resources.ts';
import { RESOURCES } from '../cloudformation/verdicts.ts';
import { fieldOf } from '../reading/document.ts';
import type { Unit } from '../reading/plan.ts';
import type { Section } from '../reading/section.ts';
import type { Service } from './service.ts';

/** The framework generates resources with these ids, and the provider's settings may restrict access to them. */
const GENERATED_API =
  /^(?:ApiGateway(?:RestApi$|Resource|Method|Deployment)|HttpApi(?:$|Route|Integration|Stage$))/;

/** A function's own role or statements replace the provider's. The keys are read as written, to ask for no value. */
function statementsOf({ provider }: Service, definition: Section): Section[] {
  const under = (owner: Section): Section[] => {
    const hasStatements = fieldOf(fieldOf(owner.get('iam').raw, 'role'), 'statements') !== undefined;
    const nested = hasStatements ? [owner.get('iam').get('role').get('statements')] : [];
    return [owner.get('iamRoleStatements'), ...nested].filter(({ raw }) => raw !== undefined);
  };
  if ([definition, provider].some((each) => each.get('role').raw !== undefined)) return [];
  const own = under(definition);
  const inherits = own.length === 0 || definition.get('iamRoleStatementsInherit').raw === true;
  return inherits ? [...own, ...under(provider)] : own;
}

/** Returns the units with what calls them, and the ids of the resources that have been judged. */
export function readResources(
  service: Service,
  name: string,
  units: readonly Unit[],
): { readonly units: readonly Unit[]; readonly judged: readonly string[] } {
  const written = service.resources('Resources');
  const changed = [...written, ...service.resources('extensions')].map(([id]) => id);
  // A resource that is merged from several places is only listed, because any of them could restrict it.
  const isWhole = (id: string): boolean =>
    changed.indexOf(id) === changed.lastIndexOf(id) &&
    !service.generatedIds.has(id) &&
    !GENERATED_API.test(id);
  const plain = written.filter(([id, { value }]) => isWhole(id) && fieldOf(value, 'Type') !== undefined);
  const section = service.template.get('Resources');
  const resources = new Resources(section.with(Object.fromEntries(plain.map(([id, { raw }]) => [id, raw]))), {
    holds: (condition) => service.holds(section.with(condition)),
    verdicts: RESOURCES,
    isSupplement: true,
  });
  const draft = new Draft(name, units);
  readCallers(resources, draft);
  for (const [key, definition] of service.functions()) {
    const own = definition.reading.unasked(
      () => service.deploys(key, definition) && service.functionName(key, definition),
    );
    if (own) applyInvokePolicies(statementsOf(service, definition), own, draft);
  }
  for (const [id] of plain) if (service.authorizerIds.has(id)) resources.use(id);
  resources.finish();
  return { units: draft.units, judged: plain.map(([id]) => id) };
}
