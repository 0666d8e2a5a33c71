/**
 * The daemon's lookups of host names. `getaddrinfo` cannot be cancelled, and a process runs two at a time, so a name
 * that gets no reply would stall all others. It therefore serves only the operator's names. A tenant's name is looked
 * up in /etc/hosts and then by c-ares, which needs no thread. Other sources of nsswitch.conf are not asked for it.
 */
import type { LookupAddress } from 'node:dns';
import { lookup, Resolver } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { TenantSlots } from '../lib/tenant-shares.ts';
import { parseResolverSettings, RESOLV_CONF, type ResolverSettings } from './resolv-conf.ts';

/**
 * @param tenant whose name it is; null for the operator's, such as those of members
 * @throws an error with the code ENOTFOUND if the name has no address, and with another if that is unknown
 */
export type LookUp = (name: string, tenant: string | null) => Promise<readonly LookupAddress[]>;

export const LOOKUPS_PER_TENANT = 16;
/** A tenant's lookup is cancelled after this time, including its wait. No caller waits longer. */
export const LOOKUP_LIMIT_MS = 30_000;
/** After these, glibc tries the next search domain. */
const ABSENT: readonly unknown[] = ['ENOTFOUND', 'ENODATA', 'EBADNAME'];

const slots = new TenantSlots(LOOKUPS_PER_TENANT);
const inProgress = new Map<string, Promise<readonly LookupAddress[]>>();

/** Concurrent lookups of one name by one tenant are one. */
export const lookUp: LookUp = (name, tenant) => {
  const key = JSON.stringify([name, tenant]);
  return inProgress.getOrInsertComputed(key, () =>
    (tenant === null ? lookup(name, { all: true }) : lookUpFor(tenant, name)).finally(() =>
      inProgress.delete(key),
    ),
  );
};

async function lookUpFor(tenant: string, name: string): Promise<LookupAddress[]> {
  const signal = AbortSignal.timeout(LOOKUP_LIMIT_MS);
  const read = (file: string): Promise<string> => readFile(file, 'utf8').catch(() => '');
  const addresses = await slots.take(tenant, async () => {
    const listed = isIP(name) === 0 ? listedIn(await read('/etc/hosts'), name) : [name];
    return listed.length > 0 ? listed : search(name, parseResolverSettings(await read(RESOLV_CONF)), signal);
  });
  return addresses.map((address) => ({ address, family: isIP(address) }));
}

/** Returns the addresses of a name in the text of a hosts(5) file. */
export function listedIn(hosts: string, name: string): string[] {
  const line = RegExp(`^[ \\t]*([^\\s#]+)[^#\\n]*[ \\t]${RegExp.escape(name)}(?![^\\s#])`, 'gim');
  return Array.from(hosts.matchAll(line), ([, address = '']) => address).filter((each) => isIP(each) !== 0);
}

/** Returns the names to ask for, in glibc's order. */
export function candidatesOf(name: string, { searchDomains, ndots }: ResolverSettings): string[] {
  if (name.endsWith('.')) return [name];
  const qualified = searchDomains.map((domain) => `${name}.${domain}`);
  return name.split('.').length > ndots ? [name, ...qualified] : [...qualified, name];
}

async function search(name: string, settings: ResolverSettings, signal: AbortSignal): Promise<string[]> {
  // Each lookup has its own resolver, because one can only cancel all of its queries.
  const resolver = new Resolver({ timeout: settings.timeoutMs, tries: settings.attempts });
  signal.addEventListener('abort', () => resolver.cancel());
  let code = 'ENOTFOUND';
  for (const candidate of candidatesOf(name, settings)) {
    const asked = signal.aborted ? [] : [resolver.resolve4(candidate), resolver.resolve6(candidate)];
    const answers = await Promise.allSettled(asked);
    const found = answers.flatMap((each) => (each.status === 'fulfilled' ? each.value : []));
    if (found.length > 0) return found;
    const codes = answers.flatMap((each) => (each.status === 'rejected' ? each.reason.code : []));
    if (!signal.aborted && codes.every((each) => ABSENT.includes(each))) continue;
    code = 'EAI_AGAIN';
    // Without a reply, a later candidate could be another host than the one that is meant.
    if (!codes.includes('ESERVFAIL')) break;
  }
  const cause = code === 'ENOTFOUND' ? 'has no address' : 'could not be looked up';
  throw Object.assign(new Error(`the name ${name} ${cause} (${code})`), { code });
}
