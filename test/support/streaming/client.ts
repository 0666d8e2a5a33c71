/** Sends requests to function URLs, and lets the caller stream the request and response bodies. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type ClientRequest, type IncomingMessage, type RequestOptions, request } from 'node:http';
import type { DaemonProcess } from '../daemon-process.ts';

export const urlAt = ({ functionUrls }: Pick<DaemonProcess, 'functionUrls'>, name: string): string =>
  functionUrls?.replace('*', name) ?? assert.fail('the node serves no function URLs');

/** Connects to loopback, whatever the URL's host name. */
export function openUrl(url: string, { headers, ...options }: RequestOptions = {}): ClientRequest {
  const { host, port, pathname, search } = new URL(url);
  assert.notEqual(port, '');
  const target = { host: '127.0.0.1', port, path: pathname + search, agent: false };
  return request({ ...target, ...options, headers: { host, ...headers } });
}

export const responseOf = async (sent: ClientRequest): Promise<IncomingMessage> =>
  (await once(sent, 'response'))[0];

export const getUrl = (url: string): Promise<IncomingMessage> => responseOf(openUrl(url).end());

/** Returns the text of the body, and whether the body is complete according to HTTP's framing. */
export async function readAll(response: IncomingMessage): Promise<{ text: string; isComplete: boolean }> {
  let text = '';
  response
    .on('error', () => {})
    .on('data', (chunk) => {
      text += chunk;
    });
  await new Promise((resolve) => response.once('close', resolve));
  return { text, isComplete: response.complete };
}

export async function countBytes(response: IncomingMessage): Promise<number> {
  let size = 0;
  for await (const chunk of response) size += chunk.length;
  return size;
}
