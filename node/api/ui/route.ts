/** Hash routing, such as `#/runs/ID`. Every view has a URL, and the server needs no route for any of them. */
import { signal } from '@preact/signals';
import { orNull } from '../../base/lib/or-null.ts';

const readRoute = (): readonly string[] =>
  location.hash
    .replace(/^#\/?/, '')
    .split('/')
    .filter((part) => part !== '')
    .map((part) => orNull(() => decodeURIComponent(part)) ?? part);

/** The path segments. An empty list selects the first view. */
export const route = signal(readRoute());
addEventListener('hashchange', () => {
  route.value = readRoute();
  scrollTo(0, 0);
});

export const addressOf = (...parts: readonly string[]): string =>
  `#/${parts.map(encodeURIComponent).join('/')}`;

export function go(...parts: readonly string[]): void {
  location.hash = addressOf(...parts);
}
