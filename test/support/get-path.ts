import type { OutgoingHttpHeaders } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { brotliDecompressSync, gunzipSync } from 'node:zlib';
import { openUrl, responseOf } from './streaming/client.ts';

/** Requests a path as it is written, and decodes the body. */
export async function getPath(
  url: string,
  path: string,
  headers: OutgoingHttpHeaders = {},
  method = 'GET',
  sent?: string,
) {
  const response = await responseOf(openUrl(url, { path, headers, method }).end(sent));
  const bytes = await buffer(response);
  const encoding = response.headers['content-encoding'];
  const body =
    encoding === undefined ? bytes : (encoding === 'br' ? brotliDecompressSync : gunzipSync)(bytes);
  return { status: response.statusCode, headers: response.headers, text: body.toString() };
}
