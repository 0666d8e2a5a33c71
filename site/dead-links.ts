/** Finds dead links in the built site. VitePress checks only links between pages, and ignores anchors. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const SITE = 'http://site';

/**
 * Returns each dead link once, together with its page.
 * @param base the URL path of the site, such as `/`
 */
export function deadLinks(folder: string, base: string): readonly string[] {
  const pages = new Map(
    globSync('**/*.html', { cwd: folder }).map((page) => [page, readFileSync(join(folder, page), 'utf8')]),
  );
  const anchors = new Map([...pages].map(([page, html]) => [page, valuesOf('id', html)]));
  const isDead = (page: string, link: string): boolean => {
    const { origin, pathname, hash } = new URL(link, `${SITE}${base}${page}`);
    if (origin !== SITE) return false;
    if (!pathname.startsWith(base)) return true;
    const file = decodeURI(pathname.slice(base.length)).replace(/(^|\/)$/, '$1index.html');
    if (!existsSync(join(folder, file))) return true;
    return hash !== '' && anchors.get(file)?.has(decodeURIComponent(hash.slice(1))) !== true;
  };
  return [...pages].flatMap(([page, html]) =>
    [...valuesOf('href', html)].filter((link) => isDead(page, link)).map((link) => `${page}: ${link}`),
  );
}

const valuesOf = (attribute: string, html: string): ReadonlySet<string> =>
  new Set(
    [...html.matchAll(new RegExp(` ${attribute}="([^"]*)"`, 'g'))].map(([, value = '']) =>
      value.replaceAll('&amp;', '&'),
    ),
  );
