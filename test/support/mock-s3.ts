/** An S3 store on loopback, with one bucket of any name. It ignores signatures. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

const tag = (name: string, ...content: unknown[]): string => `<${name}>${content.join('')}</${name}>`;

export class MockS3 implements Disposable {
  readonly objects = new Map<string, Buffer>();
  /** The unfinished multipart uploads, by id. Their parts are keyed by ETag. */
  readonly uploads = new Map<string, { readonly key: string; readonly parts: Map<string, Buffer> }>();
  /** The most keys in one response to a listing. */
  pageSize = 1000;
  /** A hook that sees each request first. It returns true if it takes care of the response. */
  intercept: (request: IncomingMessage, response: ServerResponse) => boolean = () => false;
  endpoint = '';
  #serial = 0;
  readonly #server = createServer((request, response) => {
    buffer(request).then(
      (body) => this.intercept(request, response) || response.end(this.#answer(request, body, response)),
      () => response.destroy(),
    );
  });

  static async start(host = '127.0.0.1'): Promise<MockS3> {
    const store = new MockS3();
    await once(store.#server.listen(0, host), 'listening');
    store.endpoint = `http://${host}:${(store.#server.address() as AddressInfo).port}`;
    return store;
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections();
  }

  #answer({ method, url = '', headers }: IncomingMessage, body: Buffer, response: ServerResponse) {
    const { pathname, searchParams: query } = new URL(url, this.endpoint);
    const key = decodeURIComponent(pathname.split('/').slice(2).join('/'));
    if (key === '') return this.#list(query);
    if (query.has('uploads')) {
      this.uploads.set(String(++this.#serial), { key, parts: new Map() });
      return tag('InitiateMultipartUploadResult', tag('UploadId', this.#serial));
    }
    const id = query.get('uploadId') ?? '';
    const parts = this.uploads.get(id)?.parts;
    if (id !== '' && parts === undefined) {
      response.statusCode = 404;
      return tag('Error', tag('Code', 'NoSuchUpload'));
    }
    if (parts && method === 'PUT') {
      const etag = `part${query.get('partNumber')}`;
      parts.set(etag, body);
      response.setHeader('etag', etag);
    } else if (parts) {
      this.uploads.delete(id);
      if (method === 'DELETE') return '';
      const listed = String(body).match(/part-?\d+/g) ?? [];
      this.objects.set(key, Buffer.concat(listed.flatMap((etag) => parts.get(etag) ?? [])));
      return tag('CompleteMultipartUploadResult', tag('Key', key));
    } else if (method === 'PUT') this.objects.set(key, body);
    else if (method === 'DELETE') this.objects.delete(key);
    else {
      const content = this.objects.get(key)?.subarray(Number(/\d+/.exec(headers.range ?? '0')));
      if (content === undefined) response.statusCode = 404;
      return content ?? tag('Error', tag('Code', 'NoSuchKey'));
    }
    return '';
  }

  #list(query: URLSearchParams): string {
    const isListed = (key: string): boolean => key.startsWith(query.get('prefix') ?? '');
    if (query.has('uploads')) {
      const uploads = [...this.uploads].filter(([, { key }]) => isListed(key));
      const items = uploads.map(([id, { key }]) => tag('Upload', tag('Key', key), tag('UploadId', id)));
      return tag('ListMultipartUploadsResult', ...items);
    }
    const after = query.get('continuation-token') ?? '';
    const keys = [...this.objects.keys()].filter((key) => isListed(key) && key > after).sort();
    const page = keys.slice(0, this.pageSize);
    return tag(
      'ListBucketResult',
      tag('IsTruncated', page.length < keys.length),
      page.length < keys.length ? tag('NextContinuationToken', page.at(-1)) : '',
      ...page.map((key) => tag('Contents', tag('Key', key), tag('Size', this.objects.get(key)?.length))),
    );
  }
}
