/** What a gateway does on ports 443 and 80 of a node with `--https`, before a request reaches a function or the API. */
import { createSecureContext, type SecureContext, type TLSSocket } from 'node:tls';
import { LRUCache } from 'lru-cache';
import { hostNameOf } from '../../../../protocols/schema/function-url.ts';
import { parseDomainName } from '../../../base/net/domain-names.ts';
import { selfSigned } from '../../../base/net/self-signed.ts';
import { FirstContexts, setTicketKeys } from '../../../base/net/session-tickets.ts';
import type { KeyPair, LookUp } from '../../entries/lookups.ts';
import { type Exchange, sendBody } from '../../http/exchange.ts';
import { MIN_VERSION } from '../../http/tls.ts';

const MAX_CONTEXTS = 1024;
const CHALLENGE = /^\/\.well-known\/acme-challenge\/([\w-]{16,256})$/;
const TEXT = { 'content-type': 'text/plain', 'x-content-type-options': 'nosniff' };

/** The new context resumes no session. */
function contextOf(pair?: Pick<KeyPair, 'cert' | 'key'>): SecureContext {
  const context = createSecureContext({ honorCipherOrder: true, minVersion: MIN_VERSION, ...pair });
  setTicketKeys(context);
  return context;
}

export const isChallenge = (exchange: Exchange): boolean => CHALLENGE.test(exchange.head.url);

export class PublicPorts {
  /** These have no certificate, so the handshake fails for a name without a context of its own. */
  readonly firstContexts = new FirstContexts(contextOf);
  readonly #lookUp: LookUp;
  /** By certificate. */
  readonly #contexts = new LRUCache<string, SecureContext>({ max: MAX_CONTEXTS });
  #placeholder: SecureContext | undefined;

  constructor(dependencies: { readonly lookUp: LookUp }) {
    this.#lookUp = dependencies.lookUp;
  }

  /**
   * A name that still lacks its first certificate gets a self-signed one, which an authority accepts when its challenge
   * is redirected to HTTPS. Never rejects.
   */
  async contextFor(serverName: string): Promise<SecureContext | undefined> {
    try {
      const pair = await this.#lookUp('keyPair', hostNameOf(serverName));
      if (!pair.ok) {
        if (pair.error.code !== 'CONFLICT') return undefined;
        this.#placeholder ??= contextOf(selfSigned('fsched: no certificate yet'));
        return this.#placeholder;
      }
      const { cert, key, ticketKeys } = pair.value;
      const context = this.#contexts.get(cert) ?? contextOf({ cert, key });
      this.#contexts.set(cert, context);
      setTicketKeys(context, ticketKeys);
      return context;
    } catch {
      return undefined;
    }
  }

  /** Serves port 80, where no function is called. */
  async servePlain(exchange: Exchange): Promise<void> {
    const { url, headers } = exchange.head;
    const host = parseDomainName(hostNameOf(headers.host ?? ''));
    if (!isChallenge(exchange) && host.ok && url.startsWith('/'))
      return sendBody(exchange, 308, { location: `https://${host.value}${url}` }, new Uint8Array());
    if (!(await this.answerChallenge(exchange)))
      sendBody(exchange, 404, TEXT, Buffer.from('nothing is served at this address\n'));
  }

  /**
   * Returns whether it has responded. The response to a challenge (RFC 8555, section 8.3) proves control only for the
   * cluster's own account, so it is safe for any token, and nodes need not know the tokens. Never rejects.
   * @param hostName given on port 443, where the path belongs to the function unless this name may have an order
   */
  async answerChallenge(exchange: Exchange, hostName?: string): Promise<boolean> {
    const token = CHALLENGE.exec(exchange.head.url)?.[1];
    const thumbprint =
      token === undefined ? null : await this.#lookUp('thumbprint', hostName).catch(() => null);
    if (thumbprint?.ok) sendBody(exchange, 200, TEXT, Buffer.from(`${token}.${thumbprint.value}`));
    return thumbprint?.ok === true;
  }
}

/**
 * Returns the host name of a request on port 443, or refuses the request and returns null. It must be the name of the
 * handshake, because any other could be one that is meant for this machine alone, such as NAME.localhost.
 */
export function admittedHost(exchange: Exchange): string | null {
  const host = hostNameOf(exchange.head.headers.host ?? '');
  if (host === hostNameOf((exchange.client.socket as TLSSocket).servername || '')) return host;
  sendBody(exchange, 421, TEXT, Buffer.from('the Host header differs from the name in the TLS handshake\n'));
  return null;
}
