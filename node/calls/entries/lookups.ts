/** What a gateway asks its daemon about functions. */
import type { References } from '../../../protocols/schema/callers.ts';
import type { Answer } from '../../../protocols/schema/outcome.ts';
import type { ResolvedTask } from '../routing/types.ts';
import type { SigningKey } from './authorizers/key-set.ts';
import type { KeySource } from './authorizers/signing-keys.ts';
import type { Host } from './urls/host.ts';

/** A certificate chain and its private key, in PEM. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
  /** Encrypt the TLS sessions of this certificate alone, in all gateways of the node. */
  readonly ticketKeys: Uint8Array;
}

/**
 * Questions to the daemon, with plain data in and out. A gateway caches each successful answer until the cluster
 * state changes, and keys for a limited time. Lookups of the state fail with UNAVAILABLE once the lease for
 * `calls` has ended.
 */
export interface Lookups {
  /** See `Invoker.resolve`. */
  function(reference: string, tenant: string): Promise<Answer<ResolvedTask>>;
  /** See `ConsentSources.endedOf`. It needs no lease, because it follows a lookup of a function. */
  endedReferences(caller: string): Promise<Answer<References>>;
  /** See `hasEventSender`. It needs no lease either. */
  hasEventSender(name: string, tenant: string): Promise<Answer<boolean>>;
  /** Describes what the function URL listener serves under a name, in lower case and without a port. */
  host(hostName: string): Promise<Answer<Host>>;
  /** See `SigningKeys.find`. */
  signingKeys(source: KeySource, kid: string): Promise<Answer<readonly SigningKey[]>>;
  /** See `ServedCertificates`. */
  keyPair(hostName: string): Promise<Answer<KeyPair>>;
  thumbprint(hostName?: string): Promise<Answer<string>>;
}

export type LookUp = <Name extends keyof Lookups>(
  name: Name,
  ...query: Parameters<Lookups[Name]>
) => ReturnType<Lookups[Name]>;
