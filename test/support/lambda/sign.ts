/** Signs requests with AWS Signature Version 4, as the AWS documentation describes. */
import { createHmac, hash } from 'node:crypto';

type Headers = Readonly<Record<string, string>>;

export interface Signer {
  readonly id: string;
  readonly secret: string;
  /** @default the current time */
  readonly atMs?: number;
  /** @default lambda */
  readonly service?: string;
}

interface Unsigned {
  readonly method: string;
  /** The path and query. The query must be encoded, and each parameter must have a value. */
  readonly url: string;
  /** All of these are signed. The names are in lower case. */
  readonly headers: Headers;
  readonly body: string;
}

/** Returns the request's headers, with the date and the signature. */
export function signedHeaders(
  { id, secret, atMs = Date.now(), service = 'lambda' }: Signer,
  { method, url, headers: given, body }: Unsigned,
): Record<string, string> {
  const time = new Date(atMs).toISOString().replace(/[-:]|\.\d+/g, '');
  const scope = `${time.slice(0, 8)}/eu-west-1/${service}/aws4_request`;
  const headers: Headers = { 'x-amz-date': time, ...given };
  const names = Object.keys(headers).sort();
  const [path = '', query = ''] = url.split('?');
  const canonical = [
    ...[method, path.split('/').map(encodeURIComponent).join('/'), query.split('&').sort().join('&')],
    ...names.map((name) => `${name}:${headers[name]}`),
    ...['', names.join(';'), hash('sha256', body)],
  ].join('\n');
  const text = `AWS4-HMAC-SHA256\n${time}\n${scope}\n${hash('sha256', canonical)}`;
  let key = Buffer.from(`AWS4${secret}`);
  for (const part of [...scope.split('/'), text]) key = createHmac('sha256', key).update(part).digest();
  const authorization = `AWS4-HMAC-SHA256 Credential=${id}/${scope}, SignedHeaders=${names.join(';')}, Signature=${key.toString('hex')}`;
  return { ...headers, authorization };
}
