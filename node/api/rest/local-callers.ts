/** Identifies trusted local users, who need no token, by the owner of the client's socket. */

import { userInfo } from 'node:os';
import { orNull } from '../../base/lib/or-null.ts';
import type { SocketOwners } from '../../base/os/socket-owners.ts';
import type { Endpoints } from '../../calls/http/client.ts';

const ROOT = 0;
/** The overflow uid, which the kernel reports for users unmapped in the daemon's namespace (user_namespaces(7)). */
const OVERFLOW_UID = 65_534;

/**
 * Returns the uids that need no token. Root and the daemon's user can read the daemon's token, so requiring a token
 * from them would prove nothing.
 * @param programsSpeakAsDaemon whether uploaded programs can connect as the daemon's user
 */
export function trustedUsers(own: number, programsSpeakAsDaemon: boolean): ReadonlySet<number> {
  const users = new Set([ROOT, own]);
  if (programsSpeakAsDaemon || own === OVERFLOW_UID) users.delete(own);
  return users;
}

export interface LocalCallersOptions {
  /**
   * Returns the trusted uids. Called for each request, because the set depends on whether programs are isolated, which
   * is known only after the worker has started.
   */
  readonly trusted: () => ReadonlySet<number>;
}

export class LocalCallers {
  readonly #options: LocalCallersOptions;
  readonly #owners: Pick<SocketOwners, 'ownerOf'>;
  /** Caches the uid that owns each connection, because the owner never changes. */
  readonly #known = new WeakMap<Endpoints, Promise<number | null>>();

  constructor(
    options: LocalCallersOptions,
    dependencies: { readonly owners: Pick<SocketOwners, 'ownerOf'> },
  ) {
    this.#options = options;
    this.#owners = dependencies.owners;
  }

  /** Returns the name of the trusted user at the other end, or null for an untrusted or remote caller. */
  async trusted(socket: Endpoints): Promise<string | null> {
    let lookup = this.#known.get(socket);
    if (lookup === undefined) {
      const { localAddress, localPort, remoteAddress, remotePort } = socket;
      lookup = this.#owners.ownerOf(
        { address: localAddress, port: localPort },
        { address: remoteAddress, port: remotePort },
      );
      this.#known.set(socket, lookup);
    }
    const owner = await lookup;
    return owner !== null && this.#options.trusted().has(owner) ? nameOf(owner) : null;
  }
}

function nameOf(user: number): string {
  if (user === ROOT) return 'root';
  return (user === process.geteuid?.() ? orNull(() => userInfo().username) : null) ?? `user ${user}`;
}
