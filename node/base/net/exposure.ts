/** Recognizes the destinations that no message may advise opening, and says what opening them would give away. Pure. */
import { overlapsWith } from './address-ranges.ts';
import { METADATA_RANGES } from './dial-rules.ts';

/** The addresses and ranges at which one member serves the API. */
export interface ApiListener {
  readonly ranges: readonly string[];
  readonly port: number;
}

/** The cluster's own machines. See `Machines`. */
export interface ClusterMachines {
  /** Their addresses, CIDR ranges and host names. */
  hosts(): readonly string[];
  apis(): readonly ApiListener[];
}

export interface Exposure {
  readonly what: string;
  readonly loss: string;
}

export const METADATA: Exposure = {
  what: 'the address of a cloud metadata service',
  loss: "the machine's cloud credentials",
};
export const API: Exposure = {
  what: "the cluster's API",
  loss: "a way to control the cluster and to read all tenants' data",
};

const hasMetadata = overlapsWith(METADATA_RANGES);

/**
 * @param ranges addresses or CIDR ranges
 * @param port null for all ports
 */
export function exposuresOf(
  ranges: readonly string[],
  port: number | null,
  apis: readonly ApiListener[],
): Exposure[] {
  const hasApi = overlapsWith(apis.flatMap((api) => ((port ?? api.port) === api.port ? api.ranges : [])));
  return [...(ranges.some(hasMetadata) ? [METADATA] : []), ...(ranges.some(hasApi) ? [API] : [])];
}

/** Replaces the advice in a refusal. The refused destination precedes it. */
export const keepClosed = ({ what, loss }: Exposure): string =>
  `is ${what}: keep it closed, because it would give away ${loss}`;
