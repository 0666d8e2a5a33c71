/** Handlers with one habit each. The event is {KIND: KIB}, where KIB is about the size of the data. */

const recordsOf = (kib) => Array.from({ length: 12 * kib }, (_, id) => ({ id, tags: [id, id + 1] }));
let kept;

const KINDS = {
  idle(kib) {
    kept ??= recordsOf(kib);
    let value = 1;
    for (let step = 0; step < 1e6; step++) value = Math.imul(value, 31) ^ step;
    return value;
  },
  garbage: (kib) => recordsOf(kib).filter(({ id }) => id % 3 === 0).length,
  random(kib) {
    kept ??= recordsOf(kib);
    return kept.reduce((sum, { id }) => sum + kept[(id * 7919) % kept.length].tags[1], 0);
  },
};

export const handler = (event) => Object.entries(event).map(([kind, kib]) => KINDS[kind](kib));
