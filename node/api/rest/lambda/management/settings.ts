/** Operations on the settings of a whole function: reserved concurrency, tags and code signing. Mappings have tags too. */
import Type from 'typebox';
import { whole } from '../../../../../protocols/schema/fields.ts';
import type { TagList } from '../../../../../protocols/schema/lambda.ts';
import type { Found } from '../../../../master/lambda/lookup.ts';
import { changedTags, changeTags } from '../../../../master/lambda/resources.ts';
import { Tags } from './function-requests.ts';
import { mappingAt } from './mappings.ts';
import {
  type Call,
  functionOf,
  malformed,
  type Operation,
  parse,
  resultOf,
  unsupported,
} from './operation.ts';

const CONCURRENCY = '/2017-10-31/functions/:name/concurrency';
const TAGS = '/2017-03-31/tags/:name';

const PutConcurrency = Type.Object({ ReservedConcurrentExecutions: whole({ maximum: 1_000_000 }) });
const TagResource = Type.Object({ Tags });

export const presentConcurrency = ({ task }: Found) => ({ ReservedConcurrentExecutions: task.maxRunning });
export const presentTags = ({ tags = [] }: { readonly tags?: TagList }) => ({
  Tags: Object.fromEntries(tags.map(({ key, value }) => [key, value])),
});

const latestOf = (call: Call): Found => resultOf(call.service.find(functionOf(call)));

async function putConcurrency(call: Call): Promise<object> {
  const fields = parse(PutConcurrency, call.body);
  if (fields.ReservedConcurrentExecutions === 0)
    throw unsupported('ReservedConcurrentExecutions of 0', 'use at least 1');
  resultOf(await call.service.limit(functionOf(call), fields.ReservedConcurrentExecutions));
  return fields;
}

async function deleteConcurrency(call: Call): Promise<undefined> {
  resultOf(await call.service.limit(functionOf(call), null));
}

async function retag(
  call: Call,
  added: Readonly<Record<string, string>>,
  removed: readonly string[],
): Promise<undefined> {
  const mapping = mappingAt(call);
  if (mapping === null)
    resultOf(await call.service.changeResource(functionOf(call), changeTags(added, removed)));
  else
    resultOf(
      await call.service.sources.tag(mapping, resultOf(changedTags(mapping.tags ?? [], added, removed))),
    );
}

const tag = (call: Call): Promise<undefined> => retag(call, parse(TagResource, call.body).Tags, []);

function untag(call: Call): Promise<undefined> {
  if (!call.query.has('tagKeys')) throw malformed('TagKeys must name at least one key');
  return retag(call, {}, call.query.getAll('tagKeys'));
}

export const SETTING_OPERATIONS: readonly Operation[] = [
  { name: 'PutFunctionConcurrency', method: 'PUT', url: CONCURRENCY, run: putConcurrency },
  { name: 'DeleteFunctionConcurrency', method: 'DELETE', url: CONCURRENCY, run: deleteConcurrency },
  {
    name: 'GetFunctionConcurrency',
    method: 'GET',
    url: '/2019-09-30/functions/:name/concurrency',
    run: (call) => presentConcurrency(latestOf(call)),
  },
  { name: 'TagResource', method: 'POST', url: TAGS, run: tag },
  { name: 'UntagResource', method: 'DELETE', url: TAGS, query: ['tagKeys'], run: untag },
  {
    name: 'ListTags',
    method: 'GET',
    url: TAGS,
    run: (call) => presentTags(mappingAt(call) ?? latestOf(call).resource),
  },
  // No function has a code signing configuration, but Terraform's provider asks for it on every read.
  {
    name: 'GetFunctionCodeSigningConfig',
    method: 'GET',
    url: '/2020-06-30/functions/:name/code-signing-config',
    run: (call) => ({ FunctionName: latestOf(call).task.name }),
  },
];
