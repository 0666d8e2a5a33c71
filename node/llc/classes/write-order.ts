/** Orders the mask writes of one domain's guaranteed classes, so that calls stay exclusive between them. Pure. */
import { intersect } from '../masks.ts';

export interface Move<Group> {
  readonly group: Group;
  readonly from: number;
  readonly to: number;
  readonly hasCalls: boolean;
}

/**
 * A class with calls that is exclusive before and after overlaps no other in between. If classes must swap ways, one
 * of them waits in `shared`: one without such calls if possible, and otherwise the last.
 * @param shared ways that no class has to itself, before or after
 */
export function* orderWrites<Group>(
  moves: readonly Move<Group>[],
  shared: number,
): Generator<[Group, number]> {
  const classes = moves.map((move) => {
    const isApart = (other: Move<Group>): boolean =>
      other === move || (intersect(move.from, other.from) === 0 && intersect(move.to, other.to) === 0);
    const isExclusive = [move.from, move.to].every((mask) => intersect(mask, shared) === 0);
    return { ...move, isProtected: move.hasCalls && isExclusive && moves.every(isApart) };
  });
  type Class = (typeof classes)[number];
  const blocks = (a: Class, b: Class): boolean =>
    a !== b && (a.isProtected || b.isProtected) && intersect(a.from, b.to) !== 0;
  for (;;) {
    const pending = classes.filter(({ from, to }) => from !== to);
    const free = pending.find((each) => !pending.some((other) => blocks(other, each)));
    const blockers = pending.filter((each) => pending.some((other) => blocks(each, other)));
    const next = free ?? blockers.find(({ isProtected }) => !isProtected) ?? blockers.at(-1);
    if (next === undefined) return;
    next.from = next === free ? next.to : shared;
    next.isProtected = false;
    yield [next.group, next.from];
  }
}
