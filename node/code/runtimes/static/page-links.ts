/** Finds the files of its own site that a page or a style sheet refers to. The time is linear. Pure. */
import { readHtml } from '../../../base/lib/html.ts';
import { orNull } from '../../../base/lib/or-null.ts';

export interface Link {
  /** Relative to the site's directory. */
  readonly path: string;
  /** Whether it is a script or a style sheet, without which the page does not work. */
  readonly isEssential: boolean;
}

const ORIGIN = 'http://site.invalid';
const MAX_ADDRESS_LENGTH = 1024;
const LINKING = ['a', 'base', 'link', 'script', 'img', 'source', 'video', 'audio', 'iframe'];
const CSS_COMMENT = /\/\*[\s\S]*?(?:\*\/|$)/g;
const CSS_ADDRESS = /url\( ?["']?([^"'()]{1,1024})/g;
const TEMPLATE = /[{}$]|%[A-Z_]{3}/;

export const hasLinks = (path: string): boolean => /\.(?:html?|css)$/i.test(path);

interface Address extends Pick<Link, 'isEssential'> {
  readonly url: URL;
}

function resolved(address: string, base: string, isEssential: boolean): Address[] {
  const url = TEMPLATE.test(address) || address.length > MAX_ADDRESS_LENGTH ? null : URL.parse(address, base);
  return url === null ? [] : [{ url, isEssential }];
}

/** Returns the addresses in the HTML of the page at the URL `page`. */
export function addressesIn(page: string, text: string): Address[] {
  const bounded = (url: string): string => (url.length > MAX_ADDRESS_LENGTH ? 'http://other.invalid' : url);
  let base = bounded(page);
  return readHtml(text).tags.flatMap(({ name, attributes: { src, href, rel = '' } }) => {
    const address = src ?? href;
    if (!address || !LINKING.includes(name)) return [];
    const isEssential = name === 'script' || (name === 'link' && /\bstylesheet\b/i.test(rel));
    if (name !== 'base') return resolved(address, base, isEssential);
    // Every later link is resolved against it.
    base = bounded(URL.parse(address, base)?.href ?? base);
    return [];
  });
}

/** @param page the file's path in the site */
export function linksIn(page: string, text: string): Link[] {
  const base = `${ORIGIN}/${page.split('/').map(encodeURIComponent).join('/')}`;
  const addresses = /\.css$/i.test(page)
    ? [...text.replace(CSS_COMMENT, '').matchAll(CSS_ADDRESS)].flatMap(([, address = '']) =>
        resolved(address, base, false),
      )
    : addressesIn(base, text);
  return addresses.flatMap(({ url, isEssential }) => {
    const path = url.origin === ORIGIN ? orNull(() => decodeURIComponent(url.pathname.slice(1))) : null;
    return path && !path.includes('\0') ? [{ path, isEssential }] : [];
  });
}
