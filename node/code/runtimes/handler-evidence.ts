/**
 * Weighs a function that a scan took for a handler. Browser scripts and the modules of web servers have such functions
 * too. The text is untrusted, so every regular expression must follow the rules in `source-outline.ts`.
 */

import { basename, dirname, join } from 'node:path';
import type { Handler } from '../../../protocols/schema/function.ts';
import { readHtml } from '../../base/lib/html.ts';
import { decodeText } from '../bundle/text.ts';
import type { BundleFiles } from '../bundle/types.ts';
import { ENTRY_FILE, USUAL_NAMES } from './detect.ts';
import { outlineNode } from './javascript/outline.ts';
import { exportsWebApplication } from './javascript/web-application.ts';
import { isWebExport } from './javascript/web-handler.ts';
import { outlinePython } from './python/outline.ts';

const MAX_BYTES = 512 * 1024;
const MAX_PAGES = 50;
const MAX_SCRIPTS = 200;
const MAX_REFERENCES = 200;

const CONTEXT = /^(?:context|ctx)$/;
const OF_LAMBDA =
  /\bstatusCode["']?\s{0,4}:|\baws[-_]lambda|\b(?:APIGateway|SQSEvent|S3Event)|["'.]Records\b|\bserverless\b|@middy\/|\b(?:Mangum|awslambda)\b/;
const OF_NODE =
  /["'](?:node:\w+|fs(?:\/promises)?|@?aws-sdk[^"']{0,64})["']|puppeteer|playwright|jsdom|linkedom/;
const OF_BROWSER = /(?<![\w$.])(?:document|window|localStorage)\.\w|\(window\b|\.jQuery\b/;
const BROWSER_EVENT =
  /\.(?:preventDefault|stopPropagation|respondWith)\(|(?:(?<![\w$.])|\bself\.)(?:postMessage\(|importScripts\(|onmessage ?=)/;
const USER_INTERFACE =
  /\bfrom ?["'](?:react|preact|vue|svelte|solid-js|@angular\/core|@hotwired\/stimulus)["']/;
const JSX = /(?:\breturn|=>) ?\(?\s{0,8}<[A-Za-z>]/;
const ASSET = /(?:^|\/)(?:static|public|assets|www|wwwroot|htdocs|templates)\/|\.min\.js$/;
const PAGE = /\.html?$/i;
const RELATIVE_IMPORT = /\b(?:from|import|require)\s{0,4}\(?\s{0,4}["'](\.{0,2}\/[^"'\n]{1,255})["']/g;

type Doubt = Pick<Weight, 'doubt' | 'isForBrowser'>;
const BROWSER_SCRIPT: Doubt = { doubt: 'it is a script for browsers', isForBrowser: true };

export interface Weight {
  /** Whether its name, its parameters or its file show that it was written as a handler. */
  readonly isConventional: boolean;
  /** Whether it has Lambda's context or data, or uses Node, so that no browser could be meant to load it. */
  readonly isForServer?: boolean;
  /** What it evidently is instead. */
  readonly doubt?: string | undefined;
  /** Whether the doubt is that it runs in a browser. */
  readonly isForBrowser?: true;
}

const textOf = async (files: BundleFiles, path: string): Promise<string> =>
  decodeText((await files.read(path, MAX_BYTES)) ?? new Uint8Array());

const targetsIn = (text: string, pattern: RegExp): string[] =>
  Array.from(text.matchAll(pattern).take(MAX_REFERENCES), ([, target = '']) => target);

const scriptsOf = (page: string): string[] =>
  readHtml(page)
    .tags.flatMap(({ name, attributes }) => (name === 'script' && attributes.src?.split(/[?#]/, 1)) || [])
    .slice(0, MAX_REFERENCES);

/** Each handler of a bundle, and each script of its site, asks the same question. */
const LOADED = new WeakMap<BundleFiles, Promise<ReadonlySet<string>>>();

async function isLoadedByPage(files: BundleFiles, file: string): Promise<boolean> {
  const loaded = LOADED.get(files) ?? loadedByPages(files);
  LOADED.set(files, loaded);
  return (await loaded).has(file);
}

/** Returns the pages and the scripts that they load, directly or through imports. */
async function loadedByPages(files: BundleFiles): Promise<ReadonlySet<string>> {
  const all = new Set(files.paths);
  const resolve = (from: string, target: string): string[] =>
    [join(dirname(from), target), ...(target.startsWith('/') ? [join('.', target)] : [])]
      .flatMap((path) => ['', '.js', '.ts'].map((end) => path + end))
      .filter((path) => all.has(path))
      .slice(0, 1);
  const pages = files.paths.filter((path) => PAGE.test(path) && !path.includes('node_modules/'));
  const loaded = new Set(pages.slice(0, MAX_PAGES));
  let budget = MAX_PAGES + MAX_SCRIPTS;
  for (const path of loaded) {
    if (budget-- === 0) break;
    const text = await textOf(files, path);
    const scripts = PAGE.test(path) ? scriptsOf(text) : [];
    for (const target of [...scripts, ...targetsIn(text, RELATIVE_IMPORT)])
      for (const found of resolve(path, target)) loaded.add(found);
  }
  return loaded;
}

/** Whether another script imports the file. Nothing imports an entry point. */
export async function isImported(files: BundleFiles, file: string): Promise<boolean> {
  const stemOf = (path: string): string => path.replace(/\.[cm]?[jt]sx?$/, '').replace(/\/index$/, '');
  const scripts = files.paths.filter(
    (path) => /\.[cm]?[jt]sx?$/.test(path) && !/node_modules\/|(?:^|[/._])(?:test|spec)s?[/._]/.test(path),
  );
  for (const path of scripts.slice(0, MAX_SCRIPTS))
    for (const target of targetsIn(await textOf(files, path), RELATIVE_IMPORT))
      if (stemOf(join(dirname(path), target)) === stemOf(file)) return true;
  return scripts.length > MAX_SCRIPTS;
}

interface Signature {
  readonly parameters: readonly string[];
  readonly isAsync: boolean;
}

function signatureOf(code: string, name: string): Signature | null {
  const own =
    name === 'default' ? String.raw`(?:export default|module\.exports)` : name.replaceAll('$', '\\$');
  const match = new RegExp(
    String.raw`(?<![\w$])(async )?(?:(?:def|function) ${own} ?|${own}(?: ?: ?[\w.]{1,64})? ?[=:]? ?(async ?)?(?:function ?[\w$]{0,64} ?|(?<=[=: ]|async)))\(([^()]{0,512})\)`,
  ).exec(code.replace(/\s+/g, ' '));
  if (match === null) return null;
  const parameters = (match[3] ?? '')
    .split(',')
    .map((each) => /[\w$]+/.exec(each)?.[0]?.replace(/^_(?=.)/, '') ?? '');
  return { parameters, isAsync: (match[1] ?? match[2]) !== undefined };
}

function doubtAboutPython(code: string, name: string, [first = '']: readonly string[]): string | undefined {
  const isRouted = new RegExp(
    String.raw`^@[\w.]{0,64}\b(?:route|get|post|errorhandler|exception_handler|receiver|websocket|listens_for|command)\(.{0,512}\n(?:async )?def ${name}\b`,
    'm',
  );
  // An event is plain JSON, which has no such attributes.
  const usesObject = new RegExp(
    String.raw`(?<![\w.])${first}\.(?:GET|POST|META|method|headers|user|args|send|recv)\b`,
  );
  const isCallback = ['websocket', 'exc', 'exception', 'error', 'sender', 'environ', 'scope'].includes(first);
  return isRouted.test(code) || isCallback || (first !== '' && usesObject.test(code))
    ? 'it belongs to a web application'
    : undefined;
}

async function doubtAboutScript(
  files: BundleFiles,
  { file, name }: Handler,
  { text, code, parameters }: { text: string; code: string; parameters: readonly string[] },
): Promise<Doubt> {
  if (name === 'default' && exportsWebApplication(text)) return { doubt: 'it is a web application' };
  if (parameters.slice(1).some((each) => /^(?:res|response|reply)$/.test(each)))
    return { doubt: 'it is a route of a web server' };
  if ((name === 'default' || name === 'handler') && isWebExport(text, name))
    return { doubt: 'it takes an HTTP request' };
  // No runtime loads JSX from a JavaScript file.
  if (!file.endsWith('ts') && JSX.test(code)) return BROWSER_SCRIPT;
  if (await isLoadedByPage(files, file)) return { doubt: 'a page loads it', isForBrowser: true };
  if (CONTEXT.test(parameters[1] ?? '')) return {};
  const usesDomEvent = BROWSER_EVENT.test(code);
  const usesBrowser = usesDomEvent || OF_BROWSER.test(code) || USER_INTERFACE.test(text);
  const isAsset = ASSET.test(file);
  const isSuspect = USUAL_NAMES.includes(name)
    ? (usesDomEvent || (usesBrowser && isAsset)) && !OF_LAMBDA.test(text)
    : usesBrowser
      ? isAsset || !OF_LAMBDA.test(text)
      : isAsset && !OF_LAMBDA.test(text);
  return isSuspect && !OF_NODE.test(text) ? BROWSER_SCRIPT : {};
}

export async function weighHandler(files: BundleFiles, handler: Handler): Promise<Weight> {
  const { runtime, file, name } = handler;
  const text = await textOf(files, file);
  const { code, takesEvent } = runtime === 'python' ? outlinePython(text) : outlineNode(text);
  const signature = signatureOf(code, name);
  const { parameters = [], isAsync = false } = signature ?? {};
  const found =
    runtime === 'python'
      ? { doubt: doubtAboutPython(code, name, parameters) }
      : await doubtAboutScript(files, handler, { text, code, parameters });
  if (found.doubt !== undefined) return { isConventional: false, ...found };
  const isForLambda = CONTEXT.test(parameters[1] ?? '') || OF_LAMBDA.test(text);
  const isEntry = ENTRY_FILE.test(basename(file));
  const isConventional =
    USUAL_NAMES.includes(name) ||
    isForLambda ||
    // It may read the pages beside it, and publishing those as a site would publish its source.
    (OF_NODE.test(text) && !(await isImported(files, file))) ||
    /lambda|handler\.\w+$/i.test(`${name} ${file}`) ||
    (isEntry && (signature !== null || takesEvent.has(name) || /handler/i.test(code))) ||
    (runtime === 'node' && isAsync && !(await isImported(files, file)));
  return { isConventional, isForServer: isForLambda || OF_NODE.test(text) };
}

/** Projects also have set-up scripts of that name, which neither speak to the Runtime API nor start a program that does. */
export const isLambdaBootstrap = async (files: BundleFiles, file: string): Promise<boolean> =>
  /^(?!#!)|lambda|_HANDLER|\bexec /i.test(await textOf(files, file));
