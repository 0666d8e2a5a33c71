/** Measures how two tenants that both want every CPU share them. One has one function, and the other has eight. */
import { TARGET } from '../../../cli/demo/neighbours/experiment.ts';
import { addTenant, deploy, invoke, type MeasuredNode } from '../../../cli/demo/neighbours/tenants.ts';
import { CPUS } from './node.ts';
import { readProgram } from './workloads.ts';

const LEAD_MS = 2000;
const CLIENTS = 8;

/** Which tenants give every function a target. */
const MARKINGS = { neither: [], eight: ['eight'], both: ['one', 'eight'] } satisfies Record<string, string[]>;

export interface Share {
  /** The weight of the tenant with one function. The other tenant's weight is 1. */
  readonly weight: number;
  readonly marked: string;
  /** The part of both tenants' CPU time that the tenant with one function got. */
  readonly share: number;
  /** The part of the node's CPU time that both tenants got together. */
  readonly utilization: number;
}

/** Deploys a tenant's functions, and returns a function that keeps them busy and returns their CPU time. */
async function prepare(
  node: MeasuredNode,
  tenant: string,
  weight: number,
  functions: number,
  marked: readonly string[],
) {
  const client = await addTenant(node, tenant, weight);
  const program = readProgram('spin.py');
  const target = marked.includes(tenant) ? { max_slowdown: TARGET } : {};
  for (let index = 0; index < functions; index++)
    await deploy(client, program, { name: `spin-${index}`, ...target });
  return async (startMs: number, endMs: number): Promise<number> => {
    const event = { start: startMs / 1000, end: endMs / 1000 };
    let cpuMs = 0;
    const clients = Array.from({ length: CLIENTS }, async (_, index) => {
      while (Date.now() < endMs) {
        const { value } = await invoke<{ cpu_ms: number }>(client, `spin-${index % functions}`, event);
        cpuMs += value.cpu_ms;
      }
    });
    await Promise.all(clients);
    return cpuMs;
  };
}

export async function measureShares(node: MeasuredNode, windowMs: number): Promise<Share[]> {
  const shares: Share[] = [];
  for (const [marked, tenants] of Object.entries(MARKINGS)) {
    for (const weight of [1, 3]) {
      const one = await prepare(node, 'one', weight, 1, tenants);
      const eight = await prepare(node, 'eight', 1, 8, tenants);
      const startMs = Date.now() + LEAD_MS;
      const endMs = startMs + windowMs;
      const [oneMs, eightMs] = await Promise.all([one(startMs, endMs), eight(startMs, endMs)]);
      const bothMs = oneMs + eightMs;
      shares.push({ weight, marked, share: oneMs / bothMs, utilization: bothMs / (CPUS * windowMs) });
    }
  }
  return shares;
}
