/** A real OpenID provider on loopback, which issues JWT access tokens and can rotate its key. */
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { createServer, type RequestListener } from 'node:http';
// @ts-expect-error The package has no type declarations.
import Provider from 'oidc-provider';
import { listenOnFreePort } from './local-server.ts';

export const CLIENT_ID = 'shop-web';
export const AUDIENCE = 'https://shop.test';
const SECRET = 'a secret of the test client';
const CALLBACK = 'http://127.0.0.1/callback';

const newKey = () => ({
  ...generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' }),
  kid: randomUUID(),
});

export async function startProvider() {
  let listener: RequestListener;
  /** Added to the next access tokens. */
  const extraClaims: Record<string, unknown> = {};
  const fetches: string[] = [];
  const server = createServer((request, response) => {
    if (request.headers['user-agent'] === 'fsched') fetches.push(request.url ?? '');
    listener(request, response);
  });
  const issuer = `http://127.0.0.1:${await listenOnFreePort(server)}`;

  /** Replaces the provider's key, and withdraws the old one. */
  function rotate(): void {
    const client = {
      client_id: CLIENT_ID,
      client_secret: SECRET,
      grant_types: ['client_credentials', 'authorization_code'],
      redirect_uris: [CALLBACK],
    };
    const getResourceServerInfo = () => ({ scope: 'read write', accessTokenFormat: 'jwt' });
    listener = new Provider(issuer, {
      clients: [client],
      jwks: { keys: [newKey()] },
      extraTokenClaims: () => extraClaims,
      cookies: { keys: [SECRET] },
      ttl: {
        ClientCredentials: 600,
        AccessToken: 600,
        IdToken: 600,
        Interaction: 600,
        Session: 600,
        Grant: 600,
      },
      features: { clientCredentials: { enabled: true }, resourceIndicators: { getResourceServerInfo } },
    }).callback();
  }
  rotate();

  async function grant(fields: Record<string, string>) {
    const authorization = `Basic ${btoa(`${CLIENT_ID}:${encodeURIComponent(SECRET)}`)}`;
    const body = new URLSearchParams(fields);
    const response = await fetch(`${issuer}/token`, { method: 'POST', headers: { authorization }, body });
    if (!response.ok) throw new Error(await response.text());
    return (await response.json()) as { readonly access_token: string; readonly id_token: string };
  }

  /** Logs a user in as a browser does, through the provider's own forms, and returns the ID token. */
  async function logIn(login: string): Promise<string> {
    const cookies = new Map<string, string>();
    const query = { client_id: CLIENT_ID, response_type: 'code', scope: 'openid', redirect_uri: CALLBACK };
    let url = new URL(`${issuer}/auth?${new URLSearchParams(query)}`);
    const prompts = ['login', 'consent'];
    while (url.origin === issuer) {
      const prompt = url.pathname.startsWith('/interaction') ? prompts.shift() : undefined;
      const response = await fetch(url, {
        redirect: 'manual',
        headers: { cookie: [...cookies.values()].join('; ') },
        ...(prompt && { method: 'POST', body: new URLSearchParams({ prompt, login }) }),
      });
      for (const [pair = ''] of response.headers.getSetCookie().map((each) => each.split(';')))
        cookies.set(pair.replace(/=.*/, ''), pair);
      const next = response.headers.get('location');
      if (next === null) throw new Error(await response.text());
      url = new URL(next, issuer);
    }
    const code = url.searchParams.get('code') ?? '';
    return (await grant({ grant_type: 'authorization_code', code, redirect_uri: CALLBACK })).id_token;
  }

  function stop(): void {
    server.close();
    server.closeAllConnections();
  }

  const accessToken = async (scope: string, resource = AUDIENCE): Promise<string> =>
    (await grant({ grant_type: 'client_credentials', scope, resource })).access_token;
  return { issuer, fetches, extraClaims, rotate, logIn, accessToken, stop, [Symbol.dispose]: stop };
}
