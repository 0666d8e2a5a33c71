/** Finds the policies of a function's execution role. */
import { mayDeny } from '../aws/invoke-policies.ts';
import { fieldOf } from '../reading/document.ts';
import type { Section } from '../reading/section.ts';
import { mentionsIn, type Resources } from './resources.ts';

const ROLE = 'AWS::IAM::Role';

/** Returns a list of policies, and the documents of the template's managed policies that it names. */
export function withManagedPolicies(resources: Resources, list: Section): Section[] {
  const named = [list.raw].flat().map((each) => fieldOf(each, 'Ref'));
  const managed = resources.ofType('AWS::IAM::ManagedPolicy').filter((id) => named.includes(id));
  return [list, ...managed.map((id) => resources.properties(id).get('PolicyDocument'))];
}

/** A role or policy with a condition is left out, because evaluating that could ask the user for a value. */
export function policiesOfRole(resources: Resources, role: Section): Section[] {
  const isUnconditional = (id: string): boolean => resources.get(id).get('Condition').raw === undefined;
  const id = resources
    .ofType(ROLE)
    .find((each) => mentionsIn(role.raw).includes(each) && isUnconditional(each));
  if (id === undefined || fieldOf(role.raw, 'Fn::If') !== undefined) return [];
  const documentOf = (policy: string): Section => resources.properties(policy).get('PolicyDocument');
  const ofRole = resources
    .ofType(/^AWS::IAM::(?:Managed|Role)?Policy$/)
    .filter((policy) =>
      ['Roles', 'RoleName'].some((key) => mentionsIn(resources.properties(policy).get(key).raw).includes(id)),
    );
  if (ofRole.some((policy) => !isUnconditional(policy) && mayDeny(documentOf(policy)))) return [];
  const attached = ofRole.filter(isUnconditional).map(documentOf);
  const properties = resources.properties(id);
  return [
    properties.get('Policies'),
    ...withManagedPolicies(resources, properties.get('ManagedPolicyArns')),
    ...attached,
  ];
}
