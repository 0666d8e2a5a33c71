/** Groups orders by customer and month and sums them. Size: orders, some 100 bytes each; they are gone through six times. */
const size = Number(process.argv.at(-1));
let state = 1987;
const below = (end) => {
  state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
  return Math.floor((state / 2 ** 32) * end);
};
const orders = Array.from({ length: size }, () => ({
  customer: below(size / 8 + 1),
  month: below(12),
  cents: below(50_000),
}));
let best = 0;
for (let region = 0; region < 6; region++) {
  const totals = new Map();
  for (const { customer, month, cents } of orders) {
    const key = customer * 12 + month;
    totals.set(key, (totals.get(key) ?? region) + cents);
  }
  for (const cents of totals.values()) best = Math.max(best, cents);
}
console.log(best);
