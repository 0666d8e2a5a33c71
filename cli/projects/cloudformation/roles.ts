/** Finds the policies of a function's execution role. */
import type { Section } from '../reading/section.ts';
import { mentionsIn, type Resources } from './resources.ts';

const ROLE = 'AWS::IAM::Role';

/** A resource with a condition is left out, because evaluating that could ask the user for a value. */
export function policiesOfRole(resources: Resources, role: Section): Section[] {
  const isUnconditional = (id: string): boolean => resources.get(id).get('Condition').raw === undefined;
  const id = resources
    .ofType(ROLE)
    .find((each) => mentionsIn(role.raw).includes(each) && isUnconditional(each));
  if (id === undefined) return [];
  const attached = resources
    .ofType(/^AWS::IAM::(?:Managed)?Policy$/)
    .filter(
      (policy) =>
        isUnconditional(policy) && mentionsIn(resources.properties(policy).get('Roles').raw).includes(id),
    )
    .map((policy) => resources.properties(policy).get('PolicyDocument'));
  const properties = resources.properties(id);
  return [properties.get('Policies'), properties.get('ManagedPolicyArns'), ...attached];
}
