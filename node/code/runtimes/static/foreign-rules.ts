/** Names the files of other hosts in the bundle of a site, and those among them that demand a login. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { FunctionConfig } from '../../../../protocols/schema/function-config.ts';
import { decodeText } from '../../bundle/text.ts';
import type { BundleFiles } from '../../bundle/types.ts';
import { hidesFiles } from './hiding-rules.ts';
import { type HostFile, hostFileAt, originalOf } from './host-files.ts';
import { isPublic, prefixOf, rulesDirectoryOf } from './public-paths.ts';

/** A large file is examined in overlapping slices, so that the master's event loop keeps turning. */
const SLICE_BYTES = 128 * 1024;
const OVERLAP_BYTES = 4096;
const PATHS_PER_TURN = 1000;
const MAX_NAMED = 10;

/** Turns the warning about access rules into the error for a site that anyone can reach. */
export const accessRefusal = (warning: string): string =>
  `${warning}; to publish all files instead, remove those rules`;

function listOf(paths: readonly string[]): string {
  const more = paths.length > MAX_NAMED ? ` and ${paths.length - MAX_NAMED} more` : '';
  return paths.slice(0, MAX_NAMED).join(', ') + more;
}

async function demandsLogin(files: BundleFiles, path: string, login: RegExp): Promise<boolean> {
  for (let at = 0; ; at += SLICE_BYTES - OVERLAP_BYTES) {
    const slice = (await files.read(path, SLICE_BYTES, at)) ?? Buffer.alloc(0);
    const text = decodeText(slice)
      .replace(/[^\S\n]+/g, ' ')
      .replace(/^ ?(?:(?:#|\/\/).*)?(?:\n|$)|^ /gm, '');
    if (login.test(text)) return true;
    if (slice.length < SLICE_BYTES) return false;
  }
}

/** Cloudflare runs the middleware of a subdirectory only for that directory's paths. */
function coversPages(files: BundleFiles, path: string, prefix: string, awaitsBuild: boolean): boolean {
  const [, scope] = /^functions\/([^[/]+)\/(?:.+\/)?_middleware\./.exec(path) ?? [];
  if (scope === undefined) return true;
  return awaitsBuild ? scope !== 'api' : files.paths.some((each) => each.startsWith(prefix + scope));
}

/**
 * Returns the warnings of a deployment. Neither quotes a file, which may contain passwords.
 * @param awaitsBuild whether a build command has yet to write the site's directory, whose files then do not count
 * @param served the files that run as the site's own Fetch handlers. Absent for a plain site, which applies no rules.
 */
export async function checkForeignRules(
  files: BundleFiles,
  { static: directory }: FunctionConfig,
  awaitsBuild: boolean,
  served?: readonly string[],
): Promise<{ readonly access?: string; readonly unread?: string }> {
  if (directory === undefined) return {};
  const prefix = prefixOf(directory);
  const found = new Map<string, HostFile>();
  for (const [at, path] of files.paths.entries()) {
    if ((at + 1) % PATHS_PER_TURN === 0) await nextTurn();
    const isInside = path.startsWith(prefix);
    if (awaitsBuild && isInside) continue;
    const base = isInside ? prefix : rulesDirectoryOf(directory, path);
    if (base === undefined) continue;
    const name = path.slice(base.length);
    // The rules in a hidden directory protect nothing, and the master reads fsched's own files.
    if (!isPublic(name.replace(/(?<=^|\/)\.(?=[^/]*$)/, ''))) continue;
    const kind = await hostFileAt(files, name, base);
    if (kind !== undefined) found.set(path, kind);
  }
  const restricting: string[] = [];
  for (const [path, { login, rules }] of found) {
    if (originalOf(path) !== path || served?.includes(path)) continue;
    const isIgnored = rules !== undefined && (rules !== 'redirects' || served === undefined);
    if (
      (isIgnored && (await hidesFiles(files, path, prefix, rules))) ||
      (login !== undefined &&
        (await demandsLogin(files, path, login)) &&
        coversPages(files, path, prefix, awaitsBuild))
    )
      restricting.push(path);
  }
  const access = `fsched does not enforce the access rules in ${listOf(restricting)}: protect the site with --url token or a route's authorizer, or start a web server with --serve`;
  for (const path of restricting) found.delete(path);
  const others = [...found.keys()];
  const unread = `neither read nor served: ${listOf(others)}; for their redirects, headers or access rules, start a web server with --serve`;
  return { ...(restricting.length > 0 && { access }), ...(others.length > 0 && { unread }) };
}
