/**
 * Asks a running web server whether it is in a debug mode that shows its secrets or runs a visitor's code. It gets at
 * most two different GET requests, for a path that no application has. They count in no call statistics.
 */
import type { Task } from '../../../../protocols/schema/task.ts';
import { pause } from '../../../base/lib/pause.ts';
import {
  HEAD_LIMIT_MS,
  NOT_READY,
  type ProbeDependencies,
  REPEAT_AFTER_MS,
  type Reply,
  request,
} from './probe.ts';

export type DebugMode = 'django' | 'werkzeug';
export type DebugProbe =
  | { readonly type: 'answered'; readonly mode: DebugMode | null }
  | { readonly type: 'unreachable'; readonly reason: string };

/** Werkzeug's debugger answers this query with its own script, before the application sees the request. */
const TARGET = '/.well-known/fsched-debug-check?__debugger__=yes&cmd=resource&f=debugger.js';
/**
 * Django rejects a host name with an underscore whatever ALLOWED_HOSTS says, and before it redirects or looks at the
 * path. With DEBUG, the rejection is a debug page.
 */
const INVALID_ORIGIN = 'https://fsched_debug_check.invalid';
const BAD_GATEWAY = 502;

const WERKZEUG_SCRIPT = /\bEVALEX_TRUSTED\b/;
/** These are near the start of the pages. Their closing remark about DEBUG may lie beyond what is read. */
const DJANGO_DEBUG_PAGES = [
  /<title>Page not found at [^<]{0,256}<\/title>[\s\S]{0,1024}"NONE,NOARCHIVE"/,
  /Django Version:[\s\S]{0,4096}Python Executable:/,
];
/** Django's own pages without DEBUG. */
const DJANGO_PLAIN_PAGES =
  /<p>The requested resource was not found on this server\.<\/p>|<h1>Bad Request \(400\)<\/h1>/;

function modeOf({ status, body }: Reply): DebugMode | null {
  if (status === 200) return WERKZEUG_SCRIPT.test(body) ? 'werkzeug' : null;
  return DJANGO_DEBUG_PAGES.some((page) => page.test(body)) ? 'django' : null;
}

/** @param stored a version that has loaded, and may still be staged */
export async function probeDebugMode(
  stored: Task,
  signal: AbortSignal,
  deps: ProbeDependencies,
): Promise<DebugProbe> {
  // The route outlives the probe, and must then treat the version as a live one.
  const { staged: _, ...task } = stored;
  const get = (origin: string): Promise<Reply> =>
    request(task, { url: new URL(TARGET, origin), cookie: '', isAsset: true }, HEAD_LIMIT_MS, signal, deps);
  const own = (task.settings?.url && deps.urlOf(task)) ?? 'http://localhost';
  let reply = await get(own);
  for (const waitMs of REPEAT_AFTER_MS) {
    if (!NOT_READY.includes(reply.status ?? 0)) break;
    await pause(deps.clock, waitMs, signal);
    reply = await get(own);
  }
  // A redirect, a login or a catch-all hides the 404 page. Django logs an invalid host as an error, so it comes last.
  const isInconclusive = reply.wasSent && modeOf(reply) === null && !DJANGO_PLAIN_PAGES.test(reply.body);
  const last = isInconclusive ? await get(INVALID_ORIGIN) : reply;
  const mode = modeOf(last);
  // 502 comes from a proxy that could not ask the application. Some servers drop a request for an unknown host.
  const isSilent = reply.status === null && last.status === null;
  const missed = [reply, last].find(({ wasSent, status }) => isSilent || !wasSent || status === BAD_GATEWAY);
  return mode === null && missed !== undefined
    ? { type: 'unreachable', reason: `a request ${missed.failure}` }
    : { type: 'answered', mode };
}
