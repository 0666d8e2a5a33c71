/**
 * Recognises handlers that expect API Gateway's REST events. With the default event format of a function URL, such
 * handlers fail or see every path as "/".
 */
import type { FunctionSettings } from '../../../protocols/schema/function-settings.ts';

const FORMAT_1 = /["']aws-serverless-express["']|\bhttpMethod\b/;
const FORMAT_2 =
  /\b(?:rawPath|routeKey|rawQueryString)\b|["']http["']\s*[\]),]\s*[[.{]|requestContext\??\.http\b/;

/**
 * Returns a warning if the handler seems to expect another event format.
 * @param read returns the text of the handler's file
 */
export async function payloadWarnings(
  settings: FunctionSettings | undefined,
  read: () => Promise<string>,
): Promise<readonly string[]> {
  if (settings?.url === undefined || settings.urlPayload !== undefined) return [];
  const source = await read();
  if (!FORMAT_1.test(source) || FORMAT_2.test(source)) return [];
  return [
    "the handler seems to expect API Gateway's payload format 1.0, but its URL sends 2.0, as on Lambda; choose with --url-payload 1.0 or 2.0",
  ];
}
