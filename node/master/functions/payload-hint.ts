/**
 * Recognises handlers for API Gateway's REST events. Given a URL's default format, they fail or see every path as "/".
 */
import type { FunctionSettings } from '../../../protocols/schema/function-settings.ts';

const FORMAT_1 = /["']aws-serverless-express["']|\bhttpMethod\b/;
const FORMAT_2 =
  /\b(?:rawPath|routeKey|rawQueryString)\b|["']http["']\s*[\]),]\s*[[.{]|requestContext\??\.http\b/;

/** @param read gives the text of the handler's file */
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
