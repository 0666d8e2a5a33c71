/** Checks responses against the OpenAPI document that a node serves. */
import { Check, Errors } from 'typebox/schema';
import type { Reply } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import { expect } from './expect.ts';

async function readDocument(): Promise<Reply['json']> {
  using cluster = await SimulatedCluster.of(1);
  return await cluster.first.api.ok('GET', '/openapi.json');
}

const { paths, components } = await readDocument();

export function checkSchema(route: string, { status, json, headers }: Reply): void {
  const [method = '', path = ''] = route.split(' ');
  const { responses } = paths[path][method.toLowerCase()];
  const schema = (responses[status] ?? responses.default)?.content?.['application/json']?.schema;
  const whole = { ...schema, components };
  if (!headers['content-type']?.startsWith('application/json') || Check(whole, json)) return;
  expect(
    false,
    'every message fits its schema',
    `${route} ${status}: ${JSON.stringify(Errors(whole, json)[1])}`,
  );
}
