import assert from 'node:assert/strict';
import { test } from 'node:test';
import { orderWrites } from '../../../../node/llc/classes/write-order.ts';

/** A move is a name and two masks. A name in upper case has calls. */
function order(moves: string): string {
  const parsed = moves.split(', ').map((move) => {
    const [group = '', from, to] = move.split(' ');
    return { group, from: Number(`0x${from}`), to: Number(`0x${to}`), hasCalls: /[A-Z]/.test(group) };
  });
  return Array.from(orderWrites(parsed, 0xc0), ([group, mask]) => `${group} ${mask.toString(16)}`).join(', ');
}

for (const [title, moves, writes] of [
  ['an unchanged mask is not written', 'A 3 3, b fc f0', 'b f0'],
  ['a class enters ways after they have been left', 'A 3 f, B c 30, c f0 c0', 'c c0, B 30, A f'],
  ['an idle class makes room before it takes the ways of calls', 'a 3 fc, B c 3', 'a c0, B 3, a fc'],
  ['idle classes swap ways directly', 'a 3 c, b c 3', 'a c, b 3'],
  ['of two classes with calls, the last makes room', 'A 3 c, B c 3', 'B c0, A c, B 3'],
  ['a class that loses its ways makes room', 'A 3 fc, B c 3', 'A c0, B 3, A fc'],
  ['a class that had no ways of its own makes room', 'A fc 3, B 3 c', 'A c0, B c, A 3'],
  ['classes that have shared their ways make room', 'A c 1, B c 2, C 3 c', 'A c0, B c0, C c, A 1, B 2'],
  ['classes that will share their ways make room', 'A 1 c, B 2 c, C c 3', 'A c0, B c0, C 3, A c, B c'],
] as const)
  test(title, () => assert.equal(order(moves), writes));
