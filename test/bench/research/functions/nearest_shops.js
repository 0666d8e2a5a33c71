/** Finds the shops around a place by a grid over the map. Size: shops, some 150 bytes each; places are drawn at random. */
const size = Number(process.argv.at(-1));
let state = 2012;
const share = () => {
  state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
  return state / 2 ** 32;
};
const side = Math.ceil(Math.sqrt(size / 4));
const cells = Array.from({ length: side * side }, () => []);
for (let id = 0; id < size; id++) {
  const shop = { id, x: share() * side, y: share() * side };
  cells[Math.floor(shop.y) * side + Math.floor(shop.x)].push(shop);
}
let sum = 0;
for (let request = 0; request < 15_000; request++) {
  const x = share() * side;
  const y = share() * side;
  let nearest = null;
  let least = Infinity;
  for (let row = Math.max(0, Math.floor(y) - 1); row < Math.min(side, y + 2); row++)
    for (let column = Math.max(0, Math.floor(x) - 1); column < Math.min(side, x + 2); column++)
      for (const shop of cells[Math.floor(row) * side + column] ?? []) {
        const distance = (shop.x - x) ** 2 + (shop.y - y) ** 2;
        if (distance < least) [nearest, least] = [shop, distance];
      }
  sum += nearest?.id ?? 0;
}
console.log(sum);
