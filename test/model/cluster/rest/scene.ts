/** A simulated node that the tests of one file share, and ways to see what its routes do. */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import type { Master } from '../../../../node/master/master.ts';
import type { AuditEntry, Scope } from '../../../../protocols/schema/token.ts';
import type { Caller } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import { SLEEPER } from '../features/steps.ts';
import type { SimulatedNode } from '../node.ts';

export const RUN = '/controller/task/run';
export const HANDLER = 'exports.handler = (event) => event;';

export interface Scene {
  readonly cluster: SimulatedCluster;
  /** The master's node. */
  readonly node: SimulatedNode;
  readonly api: Caller;
  readonly master: Master;
  /** The id of the program `f`, which sleeps for as many milliseconds as its input size. */
  readonly task_id: string;
}

/**
 * Returns a function that starts the cluster at its first call. A new world takes over the process's uptime and
 * randomness, so a file must not start another cluster between the tests that share this one.
 */
export function shareScene(size = 1): () => Promise<Scene> {
  let scene: Promise<Scene> | undefined;
  const start = async (): Promise<Scene> => {
    const cluster = await SimulatedCluster.of(size, { rateLimit: 'none' });
    const node = await cluster.master();
    const master = node.parts.master() ?? assert.fail('the node is no master');
    return { cluster, node, api: node.api, master, task_id: await node.api.upload('f', SLEEPER) };
  };
  after(async () => (await scene)?.cluster[Symbol.dispose]());
  return () => (scene ??= start());
}

/** Returns a caller with a new token. */
export const withScope = async (node: SimulatedNode, scope: Scope, tenant?: string): Promise<Caller> =>
  node.as(await node.api.ok('POST', '/tokens', { kind: 'api', scope, tenant }));

/** Returns a function that lists the audit entries from now on, oldest first. */
export function watchAudit({ parts: { stateStore } }: SimulatedNode): () => AuditEntry[] {
  const known = stateStore.audit().length;
  return () => stateStore.audit().slice(known);
}

/** Returns the first argument of each call of a mocked method. */
export const askedOf = <T>(method: { mock: { calls: { arguments: readonly [T?, ...unknown[]] }[] } }): T[] =>
  method.mock.calls.map((call) => call.arguments[0] as T);

// biome-ignore lint/suspicious/noExplicitAny: a test reads whatever JSON it expects
export const column = (rows: readonly any[], field: string): unknown[] => rows.map((row) => row[field]);
