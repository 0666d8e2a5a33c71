/** Fetches small JSON documents from URLs that API callers supply, within the dial rules. */
import { once } from 'node:events';
import { get as getHttp, type IncomingMessage } from 'node:http';
import { get as getHttps } from 'node:https';
import { isIP } from 'node:net';
import { readJson } from '../../protocols/input/text.ts';
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import { unbracket } from './addresses.ts';
import type { DialRules } from './dial-rules.ts';
import { forbidden, lookupBy } from './http-post.ts';

export type GetJson = (url: string) => Promise<Outcome<unknown, string>>;

interface GetLimits {
  /** The limit for a whole request, including its response body. */
  readonly timeoutMs: number;
  readonly maxBytes: number;
}

/**
 * Returns a function that fetches a document and never rejects. It follows no redirects. Plain HTTP can be forged in
 * transit, so it is only for the networks that the operator has exempted.
 */
export const getJsonBy =
  ({ timeoutMs, maxBytes }: GetLimits, rules: Pick<DialRules, 'permitsOutside' | 'exempts'>): GetJson =>
  async (text) => {
    const url = URL.parse(text);
    if (url === null || !/^https?:$/.test(url.protocol)) return fail('it is not an HTTP URL');
    const isSecure = url.protocol === 'https:';
    const permitsOutside = (address: string): boolean =>
      isSecure ? rules.permitsOutside(address) : rules.exempts(address);
    const host = unbracket(url.hostname);
    const explained = (problem: string): Outcome<never, string> =>
      fail(!isSecure && problem === forbidden(host) ? `use HTTPS, or list ${host} in --allow-dial` : problem);
    // An IP address bypasses `lookup`, so check it here.
    if (isIP(host) !== 0 && !permitsOutside(host)) return explained(forbidden(host));
    const signal = AbortSignal.timeout(timeoutMs);
    try {
      const request = (isSecure ? getHttps : getHttp)(url, {
        headers: { accept: 'application/json', 'user-agent': 'fsched' },
        lookup: lookupBy({ permitsOutside }),
        agent: false,
        signal,
      });
      // After the response has begun, its stream reports the errors.
      request.on('error', () => {});
      const [response] = (await once(request, 'response')) as [IncomingMessage];
      return await readDocument(response, maxBytes).finally(() => request.destroy());
    } catch (error) {
      return explained(
        signal.aborted ? `it did not respond within ${timeoutMs} ms` : (error as Error).message,
      );
    }
  };

async function readDocument(response: IncomingMessage, maxBytes: number): Promise<Outcome<unknown, string>> {
  if (response.statusCode !== 200) return fail(`it responded with ${response.statusCode}`);
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > maxBytes) return fail(`it is larger than ${maxBytes} bytes`);
    chunks.push(chunk);
  }
  const json = readJson(Buffer.concat(chunks));
  return json.ok ? succeed(json.value.value) : fail(`it ${json.error}`);
}
