/**
 * Recognizes the modules that take HTTP requests instead of events. In doubt, a function is Lambda's, because deploy
 * commands rely on that. The text is untrusted, so every pattern must follow the rules in `source-outline.ts`.
 */
import { isUsedAsResponse, METHODS, RESPONSE_PARAMETER } from '../fetch/export-names.ts';
import { outlineNode } from './outline.ts';
import { definitionOf, isApplication } from './web-application.ts';

const ROUTER =
  /^(?:new (?:Elysia|H3|OpenAPIHono)\b|(?:AutoRouter|createYoga)[(<]|[\w$]{1,64}\.fetch(?![\w$(.]))/;
const PARAMETERS = /^(?:async ?)?(?:function ?[\w$]{0,64} ?)?(?:\(([^()]{0,255})\)|([\w$]{1,64}) ?=>)/;
const OF_LAMBDA =
  /\bstatusCode["']? ?:|\bevent\.\w|\breq(?:uest)?\.(?:rawPath|requestContext|httpMethod|Records)\b/;
const RETURNS_RESPONSE = /(?:\breturn|=>) ?(?:new Response\(|Response\.(?:json|redirect)\()/;
const RESPONSE_METHODS = 'end|send|json|status|statusCode|writeHead|setHeader|write|redirect';

/** Whether the file has its own class or type of that name. */
const shadows = (code: string, name: string): boolean =>
  new RegExp(
    String.raw`\b(?:class|interface|type|function|const|let|var|import)\b[\w$ ,{]{0,128}?\b${name}\b(?![.(])|\bfunction ${name}\(`,
  ).test(code);

function takesRequest(code: string, definition: string): boolean {
  const [, list, single] = PARAMETERS.exec(definition) ?? [];
  const [first = '', second = ''] = (list ?? single)?.split(',').map((each) => each.trim()) ?? ['event'];
  const [request = '', response = ''] = [first, second].map((each) => /^\w*/.exec(each)?.[0]);
  if (RESPONSE_PARAMETER.test(response))
    return new RegExp(String.raw`\b${response} ?\.(?:${RESPONSE_METHODS})\b|\.pipe\(${response}\)`).test(
      code,
    );
  if (isUsedAsResponse(code, response) && !code.includes('streamifyResponse')) return true;
  if (/: ?Request$/.test(first) && !shadows(code, 'Request')) return true;
  if (!/^_?(?:req(?:uest)?)?$/.test(request) || OF_LAMBDA.test(code)) return false;
  const reads = new RegExp(
    String.raw`\b${request}\.(?:headers\.get\(|(?:json|text|formData|arrayBuffer)\(\))`,
  );
  return (request !== '' && reads.test(code)) || (RETURNS_RESPONSE.test(code) && !shadows(code, 'Response'));
}

function isWeb(code: string, name: string): boolean {
  const own = definitionOf(code, name).value;
  const [, spread] = /^\{ ?\.\.\.([\w$]{1,64}) ?\}/.exec(own) ?? [];
  const value = spread === undefined ? own : definitionOf(code, spread).value;
  const isWorker =
    /^(?:\{|class\b)/.test(value) && /[{,;}] ?(?:async )?(?:fetch|scheduled) ?[(:,}]/.test(code);
  return isWorker || ROUTER.test(value) || isApplication(value) || takesRequest(code, value);
}

/** Whether the export of that name evidently takes HTTP requests. */
export const isWebExport = (text: string, name: string): boolean =>
  isWeb(outlineNode(text).code.replace(/\s+/g, ' '), name);

/** Whether a default function that counts as Lambda's reads its argument as if it were a `Request`. */
export function mayTakeRequest(text: string): boolean {
  const code = outlineNode(text).code.replace(/\s+/g, ' ');
  const [, list, single] = PARAMETERS.exec(definitionOf(code, 'default').value) ?? [];
  return /^req(?:uest)?\b/.test(list ?? single ?? '') && /\breq(?:uest)?\.(?:method|url)\b/.test(code);
}

/** Whether the file evidently exports one of the forms that ../fetch/forms.ts loads. */
export function exportsWebHandler(text: string): boolean {
  const { names, code } = outlineNode(text);
  const line = code.replace(/\s+/g, ' ');
  return (
    METHODS.some((method) => names.has(method)) ||
    isWeb(line, 'default') ||
    (names.has('handler') && isWeb(line, 'handler'))
  );
}

/** Whether a file that a platform's conventions make a function can export one. */
export function mayExportHandler(text: string, ...others: readonly string[]): boolean {
  const { names, code } = outlineNode(text);
  return (
    ['default', 'fetch', ...METHODS, ...others].some((name) => names.has(name)) ||
    /\bexport ?\*|\bexport default (?:new|class)\b|\bmodule\.exports ?= ?new\b/.test(code)
  );
}
