/** Fills templates of a shop's pages with its articles. Size: articles, some 300 bytes each; a page shows twenty. */
const size = Number(process.argv.at(-1));
let state = 1995;
const below = (end) => {
  state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
  return Math.floor((state / 2 ** 32) * end);
};
const articles = Array.from({ length: size }, (_, id) => ({
  id,
  name: `Article <${below(1e6)}>`,
  price: below(100_000) / 100,
  tags: [`tag${below(50)}`, `tag${below(50)}`],
}));
const escapes = { '<': '&lt;', '>': '&gt;', '&': '&amp;' };
const escaped = (text) => text.replace(/[<>&]/g, (sign) => escapes[sign]);
const row = ({ id, name, price, tags }) =>
  `<li id="a${id}"><b>${escaped(name)}</b> ${price.toFixed(2)} <i>${tags.map(escaped).join(', ')}</i></li>`;
let letters = 0;
for (let page = 0; page < 600; page++) {
  const shown = Array.from({ length: 20 }, () => articles[below(size)]);
  letters += `<ul>${shown.map(row).join('\n')}</ul>`.length;
}
console.log(letters);
