/**
 * LFOC (Garcia-Garcia et al., ICPP 2019): streaming functions are confined to one or two ways, functions that need
 * little cache join them, and each cache-sensitive function gets its own class of service. Pure.
 */
import type { Policy, Tenant } from '../policy.ts';
import type { Class } from '../shared-cache.ts';
import { waitingAlone } from '../workload.ts';
import { clusterings, divideAmong } from './kpart.ts';
import { lookAhead } from './look-ahead.ts';

/** A function is sensitive if its slowdown with a single cache way exceeds this. */
const SENSITIVE = 1.05;
/** A function is streaming if it stalls for this fraction of its time with the whole cache, at 100 cycles per miss. */
const STREAMING = 0.1;
/** The number of streaming functions per way, and the maximum number of ways for all streaming functions together. */
const STREAMS_PER_WAY = 5;
const MAX_STREAMING_WAYS = 2;
/**
 * How many light functions (neither cache-sensitive nor streaming) can take the place of one streaming function in a
 * cache way.
 */
const LIGHT_FOR_STREAM = 2;

type Kind = 'sensitive' | 'streaming' | 'light';

export const LFOC: Policy = {
  name: 'LFOC',
  divide: (tenants, { ways, classes }) => {
    const kinds = tenants.map(kindOf);
    const [sensitive, streaming, light] = (['sensitive', 'streaming', 'light'] as const).map((kind) =>
      [...tenants.keys()].filter((member) => kinds[member] === kind),
    ) as [number[], number[], number[]];
    if (sensitive.length === 0) return [{ members: [...tenants.keys()], ways }];
    const parts = Math.min(MAX_STREAMING_WAYS, classes - 1, Math.ceil(streaming.length / STREAMS_PER_WAY));
    const streams = Array.from({ length: parts }, (_, part) =>
      streaming.filter((_, i) => i % parts === part),
    ).map((members) => {
      const room = Math.max(0, STREAMS_PER_WAY - members.length + 1) * LIGHT_FOR_STREAM;
      return { members: [...members, ...light.splice(0, room)], ways: 1 };
    });
    const groups = apart(tenants, sensitive, ways - parts, classes - parts).map((group) => ({
      ...group,
      members: [...group.members],
    }));
    for (const [i, member] of light.entries()) groups[i % groups.length]?.members.push(member);
    return [...groups, ...streams];
  },
};

function kindOf({ workload }: Tenant): Kind {
  const [oneWay = 1] = workload.alone;
  if (oneWay > SENSITIVE) return 'sensitive';
  return (waitingAlone(workload).at(-1) ?? 0) >= STREAMING ? 'streaming' : 'light';
}

/**
 * Gives each member its own class of service, sized by its slowdown curve. If there are too few classes or ways, the
 * members are clustered as in KPart.
 */
function apart(
  tenants: readonly Tenant[],
  members: readonly number[],
  ways: number,
  classes: number,
): Class[] {
  const own = members.map((member) => tenants[member] as Tenant);
  if (members.length <= Math.min(ways, classes)) {
    const slowdowns = own.map(({ workload }) => workload.alone);
    return lookAhead(slowdowns, ways).map((share, i) => ({ members: [members[i] ?? 0], ways: share }));
  }
  for (const clusters of clusterings(own)) {
    if (clusters.length > Math.min(ways, classes)) continue;
    return divideAmong(clusters, ways).map((group) => ({
      ...group,
      members: group.members.map((i) => members[i] ?? 0),
    }));
  }
  return [];
}
