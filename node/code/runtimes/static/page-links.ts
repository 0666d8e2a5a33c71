/** Finds the files of its own site that a page or a style sheet refers to. The time is linear. Pure. */
import { orNull } from '../../../base/lib/or-null.ts';

export interface Link {
  /** Relative to the site's directory. */
  readonly path: string;
  /** Whether it is a script or a style sheet, without which the page does not work. */
  readonly isEssential: boolean;
}

const ORIGIN = 'http://site.invalid';
const MAX_ADDRESS_LENGTH = 1024;
const UNUSED = /<!--[\s\S]*?(?:-->|$)|(<(script|textarea)\b[^<>]*>)[\s\S]*?(?:<\/\2|$)/gi;
const TAG = /<(a|base|link|script|img|source|video|audio|iframe)(\s[^<>]*)/gi;
const ADDRESS = /\s(?:src|href) ?= ?(?:"([^"]*)|'([^']*)|(\S+))/i;
const CSS_COMMENT = /\/\*[\s\S]*?(?:\*\/|$)/g;
const CSS_ADDRESS = /url\( ?["']?([^"'()]{1,1024})/g;
const TEMPLATE = /[{}$]|%[A-Z_]{3}/;
/** Template engines escape `/`, `=` and `&` in this way. */
const ENTITY = /&(?:amp|#(x[\da-f]{2}|\d{2,3}));/gi;

const characterOf = (_entity: string, code = '38'): string => String.fromCharCode(Number(`0${code}`));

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
  return [...text.replace(UNUSED, '$1').matchAll(TAG)].flatMap(([, name = '', attributes = '']) => {
    const address = ADDRESS.exec(attributes)?.slice(1).join('').replace(ENTITY, characterOf);
    if (!address) return [];
    const tag = name.toLowerCase();
    const isEssential = tag === 'script' || (tag === 'link' && /\bstylesheet\b/i.test(attributes));
    if (tag !== 'base') return resolved(address, base, isEssential);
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
