/** Invokes a handler on a resident instance, and prints its logs and its return value. */
import { text } from 'node:stream/consumers';
import type { InvokeFailure } from '../client/index.ts';
import { orNull } from '../node/base/lib/or-null.ts';
import { printableJson } from '../protocols/schema/text.ts';
import { type ApiClient, ApiFailure } from './api-client.ts';
import { encodeJson } from './api-request.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { note, noteLines, passOn, show } from './output.ts';

/** Connection errors after which the node may have received the call. */
const INTERRUPTIONS: readonly unknown[] = ['ECONNRESET', 'EPIPE'];

export const isForbidden = (error: unknown): boolean =>
  error instanceof ApiFailure && error.code === 'FORBIDDEN';

/**
 * Calls a handler and prints the result. If `name` is not a handler, executes nothing and returns the refusal. Logs
 * are fetched separately, because a log tail in a response header exceeds the default buffer of common proxies.
 */
export async function callDirectly(
  client: ApiClient,
  name: string,
  event: string,
  flags: { readonly json?: boolean },
): Promise<CliError | null> {
  const response = await client
    .open('post', '/functions/{name}/invoke', {
      path: { name },
      body: encodeJson(event),
      accepts: [404, 409, 422],
    })
    .catch((error: Error) => {
      if (!INTERRUPTIONS.includes((error.cause as NodeJS.ErrnoException | undefined)?.code)) throw error;
      throw new CliError(
        EXIT.UNREACHABLE,
        `the connection to ${client.url} was lost; the call may have executed and was not repeated`,
      );
    });
  const body = await text(response).catch((cause: unknown) => Promise.reject(client.explain(cause)));
  const { 'fsched-request-id': requestId, 'fsched-run-id': runId } = response.headers;
  if (
    response.statusCode === 404 ||
    response.statusCode === 409 ||
    (response.statusCode === 422 && !requestId && !runId)
  )
    return new CliError(EXIT.FAILED, orNull(() => JSON.parse(body).message) ?? `${name} is not a handler`);
  const logs = typeof requestId === 'string' ? await logsOf(client, name, requestId) : '';
  if (!flags.json) passOn(process.stderr)(logs === '' || logs.endsWith('\n') ? logs : `${logs}\n`);
  if (response.statusCode === 200) {
    // The value is not parsed, which would round integers above 2^53.
    const output = flags.json
      ? `${JSON.stringify({ request_id: requestId, logs }).slice(0, -1)},"value":${body}}`
      : body;
    process.stdout.write(`${process.stdout.isTTY ? printableJson(output) : output}\n`);
    return null;
  }
  const failed: InvokeFailure = JSON.parse(body);
  process.exitCode = failed.failure === 'timeout' ? EXIT.TIMED_OUT : EXIT.FAILED;
  show(flags, { ...failed, logs }, () => []);
  if (!flags.json)
    noteLines(`call ${requestId ?? runId} failed: ${failed.message}\n${failed.exception?.stack ?? ''}`);
  return null;
}

async function logsOf(client: ApiClient, name: string, requestId: string): Promise<string> {
  try {
    const { entries } = await client.get('/functions/{name}/logs', {
      path: { name },
      query: { request_id: requestId },
    });
    return entries.flatMap((entry) => (entry.stream === 'error' ? [] : entry.text)).join('');
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    // A token with the scope invoke reads no logs.
    if (!isForbidden(error)) note(`the logs of the call are unavailable: ${error.message}`);
    return '';
  }
}
