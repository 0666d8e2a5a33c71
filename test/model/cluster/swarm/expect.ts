/** How the swarm reports a broken invariant. */
import { Violation } from '../../simulation/checker.ts';

/** Cuts the repetitions out of the longest names and texts. */
export const brief = (text: string, limit = 1500): string =>
  text
    .slice(0, 100_000)
    .replace(/(.{1,14}?)\1{12,}/gsu, '$1$1…')
    .slice(0, limit);

export function expect(isTrue: unknown, property: string, detail: string): asserts isTrue {
  if (!isTrue) throw new Violation(property, brief(detail));
}
