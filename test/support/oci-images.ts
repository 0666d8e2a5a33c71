/** Images that tests assemble in memory, and a registry on loopback that serves them. */
import { hash } from 'node:crypto';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { gzipSync } from 'node:zlib';
import { packTar, type TarHeader } from 'modern-tar';
import { OWN_ARCHITECTURE } from '../../node/code/images/start.ts';
import { listenOnFreePort } from './local-server.ts';

/** The entries of a tar archive by path. Each value is a file's content, or a tar header with an optional body. */
export type Members = Readonly<
  Record<string, string | Uint8Array | (Partial<TarHeader> & { readonly body?: string | Uint8Array })>
>;

export const link = (linkname: string) => ({ type: 'symlink', linkname }) as const;
export const executable = (body: string | Uint8Array) => ({ body, mode: 0o755 });
export const digestOf = (bytes: Uint8Array): string => `sha256:${hash('sha256', bytes)}`;

export async function tarOf(members: Members): Promise<Buffer> {
  const entries = Object.entries(members).map(([name, member]) => {
    const isContent = typeof member === 'string' || member instanceof Uint8Array;
    const { body = '', ...header } = isContent ? { body: member } : member;
    return { header: { name, size: Buffer.byteLength(body), ...header }, body };
  });
  return Buffer.from(await packTar(entries));
}

interface Descriptor {
  readonly mediaType: string;
  readonly digest: string;
  readonly size: number;
}

export interface ImageOptions {
  readonly architecture?: string;
  readonly config?: object;
  readonly compress?: (tar: Buffer) => Buffer;
}

/** Blobs and manifests by digest. */
export class ImageContent {
  readonly blobs = new Map<string, Buffer>();

  /** @param layers the members of each layer, or its tar archive */
  async image(layers: readonly (Members | Buffer)[], options: ImageOptions = {}) {
    const { architecture = OWN_ARCHITECTURE, config = {}, compress = gzipSync } = options;
    const tars = await Promise.all(layers.map((layer) => (Buffer.isBuffer(layer) ? layer : tarOf(layer))));
    const platform = { os: 'linux', architecture };
    const configuration = { ...platform, config, rootfs: { type: 'layers', diff_ids: tars.map(digestOf) } };
    const manifest = {
      schemaVersion: 2,
      config: this.add('config.v1+json', configuration),
      layers: tars.map((tar) => this.add('layer.v1.tar+gzip', compress(tar))),
    };
    return { ...this.add('manifest.v1+json', manifest), platform, layers: manifest.layers };
  }

  index(manifests: readonly Descriptor[]): Descriptor {
    return this.add('index.v1+json', { schemaVersion: 2, manifests });
  }

  /** Returns a tar archive with an OCI layout of these manifests. */
  archive(...manifests: readonly Descriptor[]): Promise<Buffer> {
    const blobs = [...this.blobs].map(([digest, bytes]) => [`blobs/${digest.replace(':', '/')}`, bytes]);
    return tarOf({
      ...Object.fromEntries(blobs),
      'index.json': JSON.stringify({ schemaVersion: 2, manifests }),
    });
  }

  add(type: string, content: Buffer | object): Descriptor {
    const bytes = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content));
    this.blobs.set(digestOf(bytes), bytes);
    return { mediaType: `application/vnd.oci.image.${type}`, digest: digestOf(bytes), size: bytes.length };
  }
}

export class MockRegistry extends ImageContent implements Disposable {
  readonly tags = new Map<string, Descriptor>();
  readonly requests: { readonly path: string; readonly authorization: string | undefined }[] = [];
  /** USER:PASSWORD. If it is set, the registry requires a token from its token service. */
  login: string | null = null;
  /** A hook that sees each request first. It returns true if it has sent the response itself. */
  intercept: (request: IncomingMessage, response: ServerResponse) => boolean = () => false;
  token = 'first-token';
  host = '';
  readonly #server = createServer((request, response) => this.#answer(request, response));

  static async start(): Promise<MockRegistry> {
    const registry = new MockRegistry();
    registry.host = `127.0.0.1:${await listenOnFreePort(registry.#server)}`;
    return registry;
  }

  /** Tags the image, and returns its full reference. */
  tag(tag: string, descriptor: Descriptor): string {
    this.tags.set(tag, descriptor);
    return `${this.host}/team/app:${tag}`;
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections();
  }

  #answer(request: IncomingMessage, response: ServerResponse): void {
    const { url: path = '', headers } = request;
    const { authorization } = headers;
    this.requests.push({ path, authorization });
    if (this.intercept(request, response)) return;
    if (path === '/token?service=mock&scope=repository%3Ateam%2Fapp%3Apull') {
      const isKnown = authorization === `Basic ${btoa(this.login ?? '')}`;
      response.writeHead(isKnown ? 200 : 401).end(JSON.stringify(isKnown ? { token: this.token } : {}));
    } else if (this.login !== null && authorization !== `Bearer ${this.token}`) {
      const challenge = `Bearer realm="http://${this.host}/token",service="mock"`;
      response.writeHead(401, { 'www-authenticate': challenge }).end();
    } else {
      const name = path.slice(path.lastIndexOf('/') + 1);
      const bytes = this.blobs.get(this.tags.get(name)?.digest ?? name);
      response.writeHead(bytes === undefined ? 404 : 200).end(bytes);
    }
  }
}
