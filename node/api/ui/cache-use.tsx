/** Shows the cache ways that a function can fill on one LLC domain, both as a row of cells and in words. */
import type { JSX } from 'preact';
import type { CallCache } from '../../../protocols/schema/invocation.ts';
import { haveSameCache } from './cache-text.ts';
import { describeCache } from './shared/call-text.ts';
import { hasWay } from './shared/way-owners.ts';
import { cluster } from './state.ts';

interface CacheUseProps {
  readonly cache: CallCache;
  /** A node name. */
  readonly node: string;
  readonly domain: number;
}

export function CacheUse({ cache, node, domain }: CacheUseProps) {
  const { mask } = cache;
  const llc = cluster.value?.members.find(({ name }) => name === node)?.llc.find(({ id }) => id === domain);
  return (
    <>
      {mask !== null && llc !== undefined && (
        <span class="mask" aria-hidden="true">
          {Array.from({ length: llc.ways }, (_, way) => (
            <span key={way} class={hasWay(mask, way) ? cache.class : 'outside'} />
          ))}
        </span>
      )}
      {describeCache(cache)}
    </>
  );
}

type Instances = readonly CacheUseProps[];

/** The cache column of a table of instances. If all rows would be the same, `SameCache` replaces it. */
export const cacheColumn = (
  instances: Instances,
): Record<string, (instance: CacheUseProps) => JSX.Element> =>
  haveSameCache(instances) ? {} : { Cache: (instance) => <CacheUse {...instance} /> };

export const SameCache = ({ instances }: { readonly instances: Instances }) =>
  instances[0] !== undefined &&
  haveSameCache(instances) && (
    <p class="soft note">
      Cache of every instance: <CacheUse {...instances[0]} />
    </p>
  );
