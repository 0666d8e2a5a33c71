/** Operations on a function's policy. Tokens decide who may invoke, so the only permission is that of a public URL. */

import Type from 'typebox';
import type { Value } from '../../../../../protocols/schema/fields.ts';
import { AuthType, type Statement } from '../../../../../protocols/schema/lambda.ts';
import { notFound } from '../../../../../protocols/schema/outcome.ts';
import { tokenRecipe } from '../../../../base/lib/token-advice.ts';
import { type Found, isVersionNumber, revisionIdOf, type Target } from '../../../../master/lambda/lookup.ts';
import { addStatement, removeStatement } from '../../../../master/lambda/resources.ts';
import { RevisionId } from './function-requests.ts';
import { arnOf, type Call, type Operation, parse, resultOf, targetOf, unsupported } from './operation.ts';
import { urlTargetOf } from './urls.ts';

const POLICY = '/2015-03-31/functions/:name/policy';
const REMEDY = `permissions only make a URL public; give other callers a key from "${tokenRecipe(['--aws'])}"`;

const AddPermission = Type.Object({
  StatementId: Type.String({
    pattern: '^[A-Za-z0-9_-]{1,100}$',
    'x-expected': '1 to 100 letters, digits, dashes and underscores',
  }),
  Action: Type.String(),
  Principal: Type.String(),
  FunctionUrlAuthType: Type.Optional(AuthType),
  InvokedViaFunctionUrl: Type.Optional(Type.Boolean()),
  RevisionId,
});

const CONDITIONS = {
  'lambda:InvokeFunctionUrl': { StringEquals: { 'lambda:FunctionUrlAuthType': 'NONE' } },
  'lambda:InvokeFunction': { Bool: { 'lambda:InvokedViaFunctionUrl': 'true' } },
} as const;

function toStatement(fields: Value<typeof AddPermission>): Statement {
  const { StatementId: id, Action: action, FunctionUrlAuthType, InvokedViaFunctionUrl } = fields;
  if (fields.Principal !== '*') throw unsupported('a Principal other than *', REMEDY);
  if (action === 'lambda:InvokeFunctionUrl' && FunctionUrlAuthType === 'NONE') return { id, action };
  if (action === 'lambda:InvokeFunction' && InvokedViaFunctionUrl) return { id, action };
  throw unsupported(
    'an Action other than lambda:InvokeFunctionUrl with FunctionUrlAuthType NONE, or lambda:InvokeFunction with InvokedViaFunctionUrl,',
    REMEDY,
  );
}

const present = (call: Call, { resource }: Found, { id, action }: Statement): object => ({
  Sid: id,
  Effect: 'Allow',
  Principal: '*',
  Action: action,
  Resource: arnOf(call, resource.functionName, resource.alias),
  Condition: CONDITIONS[action],
});

/** A policy belongs to a function or an alias. A published version never has one. */
function policyTargetOf(call: Call): Target {
  const target = targetOf(call);
  if (!isVersionNumber(target.qualifier ?? '')) return target;
  return resultOf(notFound(`${target.name}:${target.qualifier} has no policy; versions have none`));
}

async function add(call: Call): Promise<object> {
  const fields = parse(AddPermission, call.body);
  const statement = toStatement(fields);
  const target = targetOf(call);
  // A missing version is reported as such.
  if (isVersionNumber(target.qualifier ?? '')) resultOf(call.service.find(target));
  const found = resultOf(
    await call.service.changeResource(urlTargetOf(call), addStatement(statement), fields.RevisionId),
  );
  return { Statement: JSON.stringify(present(call, found, statement)) };
}

function get(call: Call): object {
  const found = resultOf(call.service.find(policyTargetOf(call)));
  const Statement = found.resource.statements.map((statement) => present(call, found, statement));
  if (Statement.length === 0) resultOf(notFound(`${found.task.name} has no policy`));
  return {
    Policy: JSON.stringify({ Version: '2012-10-17', Id: 'default', Statement }),
    RevisionId: revisionIdOf(found),
  };
}

async function remove(call: Call): Promise<undefined> {
  const change = removeStatement(call.params.item ?? '');
  resultOf(
    await call.service.changeResource(
      policyTargetOf(call),
      change,
      call.query.get('RevisionId') ?? undefined,
    ),
  );
}

export const PERMISSION_OPERATIONS: readonly Operation[] = [
  { name: 'AddPermission', method: 'POST', url: POLICY, status: 201, run: add },
  { name: 'GetPolicy', method: 'GET', url: POLICY, run: get },
  { name: 'RemovePermission', method: 'DELETE', url: `${POLICY}/:item`, query: ['RevisionId'], run: remove },
];
