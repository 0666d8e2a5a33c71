/** Keeps answers of a slow service in a Map and drops the oldest. Size: answers it holds, some 250 bytes each. */
const size = Number(process.argv.at(-1));
let state = 2009;
const share = () => {
  state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
  return state / 2 ** 32;
};
const kept = new Map();
let hits = 0;
for (let i = 0; i < 60_000; i++) {
  const key = Math.floor(share() * share() * size * 2);
  const known = kept.get(key);
  if (known === undefined) {
    kept.set(key, { key, text: `answer ${key}`, askedAt: i });
    if (kept.size > size) kept.delete(kept.keys().next().value);
  } else {
    hits++;
    kept.delete(key);
    kept.set(key, known);
  }
}
console.log(hits, kept.size);
