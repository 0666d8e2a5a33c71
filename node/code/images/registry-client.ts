/** Reads one repository by the OCI distribution specification, with basic or token authentication. */
import { hash } from 'node:crypto';
import { open } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import type { BlobRef } from '../../../protocols/schema/files.ts';
import { originOf } from '../../../protocols/schema/oci-image.ts';
import type { RegistryCredentials } from '../../../protocols/schema/registry-login.ts';
import { orNull } from '../../base/lib/or-null.ts';
import { isLoopback } from '../../base/net/addresses.ts';
import { retryAfterMsOf } from '../../base/net/http-client.ts';
import { BlobDownload, RANGE_STATUSES } from './blob-download.ts';
import { type ContentSource, MANIFEST_TYPES, MAX_DOCUMENT_BYTES } from './documents.ts';
import { checkDigest, ImageError } from './errors.ts';
import {
  bodyOf,
  get,
  lacksTls,
  nextUrl,
  type RegistryNetwork,
  type RegistryResponse,
} from './registry-http.ts';
import type { RegistryRetries } from './registry-retries.ts';

export interface RegistryClientOptions {
  readonly registry: string;
  readonly repository: string;
  readonly credentials: RegistryCredentials | null;
  readonly signal: AbortSignal;
}

export interface RegistryClientDependencies {
  readonly network: RegistryNetwork;
  readonly retries: RegistryRetries;
}

type Headers = BlobDownload['headers'];

const DOCUMENT_LIMIT_MS = 30_000;
const LAYER_LIMIT_MS = 3_600_000;
const MAX_ANSWER_BYTES = 64 * 1024;

export class RegistryClient implements ContentSource {
  readonly #options: RegistryClientOptions;
  readonly #deps: RegistryClientDependencies;
  readonly #origin: URL;
  #authorization: string | null = null;

  constructor(options: RegistryClientOptions, dependencies: RegistryClientDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#origin = new URL(originOf(options.registry));
  }

  /** Fetches the manifest or index that the tag currently points to. */
  tagged(tag: string): Promise<Buffer> {
    return this.#read(`manifests/${tag}`, async (response) => {
      const bytes = await buffer(bodyOf(response, MAX_DOCUMENT_BYTES));
      const stated = /^sha256:(\w{64})$/.exec(String(response.message.headers['docker-content-digest']))?.[1];
      if (stated !== undefined) checkDigest(`the manifest of the tag ${tag}`, stated, hash('sha256', bytes));
      return bytes;
    });
  }

  document(kind: 'manifests' | 'blobs', sha256: string): Promise<Buffer> {
    return this.#read(`${kind}/sha256:${sha256}`, (response) => buffer(bodyOf(response, MAX_DOCUMENT_BYTES)));
  }

  /**
   * Writes a blob to `path`, and verifies the blob. `onBytes` gets the size so far, and may throw to stop the
   * download.
   */
  async download(blob: BlobRef, path: string, onBytes: (bytes: number) => Promise<void>): Promise<void> {
    await using file = await open(path, 'ax', 0o600);
    const download = new BlobDownload(blob, file, onBytes);
    await this.#read(`blobs/sha256:${blob.sha256}`, (response) => download.take(response), download);
  }

  /** A download has one time limit. A document has one for each attempt, which excludes waiting for `Retry-After`. */
  #read<T>(
    path: string,
    consume: (response: RegistryResponse) => Promise<T>,
    download?: BlobDownload,
  ): Promise<T> {
    const { registry, repository, credentials } = this.#options;
    const within = (limitMs: number) => AbortSignal.any([this.#options.signal, AbortSignal.timeout(limitMs)]);
    const signal = download ? within(LAYER_LIMIT_MS) : this.#options.signal;
    return this.#deps.retries.run({
      // The key includes the password, so that a tenant cannot provoke a wait for another tenant's account.
      key: hash('sha256', JSON.stringify([registry, repository, credentials])),
      signal,
      progress: () => download?.reached ?? 0,
      send: async () => {
        const response = await this.#open(
          path,
          download?.headers ?? {},
          download ? signal : within(DOCUMENT_LIMIT_MS),
        );
        return consume(response).finally(() => response.message.destroy());
      },
    });
  }

  async #open(path: string, range: Headers, signal: AbortSignal): Promise<RegistryResponse> {
    let response = await this.#get(path, range, signal);
    // Never answer an authentication challenge from the target of a redirect, because that host must not get the
    // credentials.
    if (response.status === 401 && response.url.origin === this.#origin.origin) {
      response.message.destroy();
      this.#authorization = await this.#answer(response.message.headers['www-authenticate'] ?? '', signal);
      response = await this.#get(path, range, signal);
    }
    if (response.status === 200 || ('range' in range && RANGE_STATUSES.includes(response.status)))
      return response;
    throw await this.#refusal(
      response,
      path.replace(/^manifests\//, 'manifest ').replace(/^blobs\//, 'blob '),
    );
  }

  async #get(path: string, range: Headers, signal: AbortSignal): Promise<RegistryResponse> {
    const url = new URL(`/v2/${this.#options.repository}/${path}`, this.#origin);
    const headers = { ...range, accept: path.startsWith('manifests/') ? MANIFEST_TYPES.join(', ') : '*/*' };
    try {
      return await get({ url, headers, authorization: this.#authorization, signal }, this.#deps.network);
    } catch (error) {
      // As with Docker, a registry on loopback needs no TLS.
      const isLocal = url.protocol === 'https:' && isLoopback(url.hostname);
      if (!isLocal || !lacksTls(((error as Error).cause ?? {}) as Error)) throw error;
      this.#origin.protocol = 'http:';
      return this.#get(path, range, signal);
    }
  }

  /** Returns the Authorization header that answers a challenge (RFC 9110, section 11.6.1). */
  async #answer(challenge: string, signal: AbortSignal): Promise<string> {
    const { credentials, repository } = this.#options;
    const basic =
      credentials &&
      `Basic ${Buffer.from(`${credentials.username}:${credentials.password}`).toString('base64')}`;
    const bearer = /(?:^|,)\s*bearer\s(.*)/i.exec(challenge)?.[1];
    if (bearer === undefined) {
      if (basic === null) throw this.#denied();
      return basic;
    }
    const parameter = (name: string): string | undefined =>
      new RegExp(`\\b${name}=(?:"([^"]*)"|([^\\s,]+))`, 'i').exec(bearer)?.slice(1).join('');
    const url = nextUrl(this.#origin, parameter('realm') ?? '');
    const service = parameter('service');
    if (service !== undefined) url.searchParams.set('service', service);
    url.searchParams.set('scope', `repository:${repository}:pull`);
    const response = await get({ url, authorization: basic, signal }, this.#deps.network);
    if (response.status !== 200) throw await this.#refusal(response, 'token');
    const answer = await readAnswer(response);
    const token = answer?.token || answer?.access_token;
    if (typeof token === 'string' && /^[!-~]+$/.test(token)) return `Bearer ${token}`;
    throw new ImageError('REFUSED', `the token service at ${url.host} sent no token`);
  }

  #denied(): ImageError {
    const { registry, repository, credentials } = this.#options;
    const login = `"fsched registry login ${registry}"`;
    return new ImageError(
      'DENIED',
      credentials === null
        ? `${registry} denies access to ${repository}; check the name, or store credentials with ${login}`
        : `${registry} denies the user ${credentials.username} access to ${repository}; check the name, or repeat ${login}`,
    );
  }

  async #refusal(response: RegistryResponse, what: string): Promise<ImageError> {
    const { status, url } = response;
    const { registry, repository } = this.#options;
    const reason = (await readAnswer(response).catch(() => null))?.errors?.[0]?.message;
    if (status === 401 || status === 403) return this.#denied();
    if (status === 404)
      return new ImageError(
        'REFUSED',
        `${registry} has no ${what} in ${repository}; check the name, or push it`,
      );
    return new ImageError(
      status >= 500 || status === 429 ? 'UNREACHABLE' : 'REFUSED',
      `the registry at ${url.host} answered ${status} for the ${what}${typeof reason === 'string' ? `: ${reason.slice(0, 200)}` : ''}`,
      { retryAfterMs: retryAfterMsOf(response.message.headers) ?? 0 },
    );
  }
}

interface RegistryAnswer {
  readonly token?: unknown;
  readonly access_token?: unknown;
  readonly errors?: readonly ({ readonly message?: unknown } | null)[];
}

async function readAnswer(response: RegistryResponse): Promise<RegistryAnswer | null> {
  const text = (await buffer(bodyOf(response, MAX_ANSWER_BYTES))).toString();
  return orNull(() => JSON.parse(text));
}
