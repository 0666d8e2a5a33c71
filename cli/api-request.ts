/** Request and response types of the REST client, derived from the OpenAPI types in `client/`. */
import type { ClientPathsWithMethod, MethodResponse } from 'openapi-fetch';
import type { FschedClient, Paths, Upload } from '../client/index.ts';

export type Method = 'get' | 'put' | 'post' | 'patch' | 'delete';
export type PathOf<M extends Method> = ClientPathsWithMethod<FschedClient, M>;
export type ResponseOf<M extends Method, P extends PathOf<M>> = MethodResponse<FschedClient, M, P>;

export type Headers = Readonly<Record<string, string>>;

/** The untyped form of a request to any route. */
export interface AnyRequest {
  /** Values for the path's parameters. */
  readonly path?: Readonly<Record<string, string>>;
  readonly query?: Readonly<Record<string, string | number | boolean | undefined>>;
  /** Sent as JSON unless it is `Encoded`. */
  readonly body?: unknown;
  readonly headers?: Headers;
  /** Error statuses that are returned like a success, for the caller to read. */
  readonly accepts?: readonly number[];
  /** Aborting this signal closes the connection. */
  readonly signal?: AbortSignal;
}

type BodyOf<O> = O extends { requestBody: { content: infer C } }
  ? { readonly body: C[keyof C] | Encoded }
  : { readonly body?: undefined };
type RequestOf<O> = O extends { parameters: infer Q }
  ? Omit<Q, 'header'> & BodyOf<O> & Pick<AnyRequest, 'headers' | 'signal' | 'accepts'>
  : never;
type RequestFor<M extends Method, P extends keyof Paths> =
  Paths[P] extends Record<M, infer O> ? RequestOf<O> : never;

/** The arguments after the path. The request is optional if it has no required part. */
export type RequestArgs<M extends Method, P extends PathOf<M>> =
  object extends RequestFor<M, P> ? [asked?: RequestFor<M, P>] : [asked: RequestFor<M, P>];

/** A body of unknown size is sent in chunks. */
type Streamed = Pick<Blob, 'stream'> & { readonly size?: number };

/** A body that is sent as it is. */
export class Encoded {
  /** The bytes of the body. A Blob is streamed. */
  readonly content: Streamed | Buffer;
  readonly type: string;
  constructor(content: Streamed | Buffer, type: string) {
    this.content = content;
    this.type = type;
  }

  get size(): number | undefined {
    return Buffer.isBuffer(this.content) ? this.content.length : this.content.size;
  }
}

export const encodeJson = (text: string): Encoded => new Encoded(Buffer.from(text), 'application/json');

/** Values other than strings are sent as JSON, which the node accepts too. */
type FormFields = { readonly [K in Exclude<keyof Upload, 'file'>]?: Upload[K] | string };

/**
 * Builds a multipart form with one file. It encodes an empty file and then splices the content in, because Node's
 * `FormData` ignores backpressure and would read the whole file into memory.
 */
export async function makeForm(fields: FormFields, fileName: string, content: Blob): Promise<Encoded> {
  const form = new FormData();
  for (const [name, value] of Object.entries(fields))
    if (value !== undefined) form.set(name, typeof value === 'string' ? value : JSON.stringify(value));
  form.set('file', new Blob([]), fileName);
  const encoded = new Response(form);
  const frame = Buffer.from(await encoded.arrayBuffer());
  const end = frame.lastIndexOf('\r\n--');
  const whole = new Blob([frame.subarray(0, end), content, frame.subarray(end)]);
  return new Encoded(whole, encoded.headers.get('content-type') ?? '');
}
