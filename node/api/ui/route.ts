/** Hash routing, such as `#/runs/ID`. Every view has a URL, and the server needs no route for any of them. */
import { signal } from '@preact/signals';

const readRoute = (): readonly string[] =>
  location.hash
    .replace(/^#\/?/, '')
    .split('/')
    .filter((part) => part !== '')
    .map((part) => {
      try {
        return decodeURIComponent(part);
      } catch {
        return part;
      }
    });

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
