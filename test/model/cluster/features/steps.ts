/** Steps and programs that the tests of several features share. */
import assert from 'node:assert/strict';
import type { Caller, Reply } from '../caller.ts';
import type { SimulatedNode } from '../node.ts';

const LIMIT_MS = 120_000;

/** Sleeps for as many milliseconds as its input size, and prints the name of its node. */
export const SLEEPER = 'setTimeout(() => console.log(process.env.NODE_NAME), Number(process.argv[2]))';
export const WAIT = '/submit?wait=300';
export const runOf = (function_name: string, input_size = 1) => ({
  function_name,
  parameters: { input_size },
});

/** Creates a tenant, and returns a caller with a token of that tenant. */
export async function addTenant(node: SimulatedNode, tenant: string, settings = {}): Promise<Caller> {
  await node.api.ok('PUT', `/tenants/${tenant}`, settings);
  return node.as(await node.api.ok('POST', '/tokens', { kind: 'api', scope: 'operate', tenant }));
}

/** Waits until the resource at `path` has the fields of `wanted`, and returns it. */
export const untilHas = (
  { api, time }: SimulatedNode,
  path: string,
  wanted: object,
): Promise<Reply['json']> =>
  time.until(
    `${path} to have ${JSON.stringify(wanted)}`,
    async () => {
      const resource = await api.ok('GET', path);
      assert.partialDeepStrictEqual(resource, wanted);
      return resource;
    },
    LIMIT_MS,
  );

export const warningsOf = async ({ api }: SimulatedNode): Promise<string> =>
  (await api.ok('GET', '/cluster')).health.reasons.join('\n');

export const untilWarns = (node: SimulatedNode, pattern: RegExp): Promise<boolean> =>
  node.time.until(`the warning ${pattern}`, async () => pattern.test(await warningsOf(node)), LIMIT_MS);
