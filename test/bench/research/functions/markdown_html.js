/** Turns notes in Markdown into HTML by regular expressions. Size: KiB of notes; each step makes a text of that size anew. */
const size = Number(process.argv.at(-1));
const words = [
  'cache',
  'way',
  '**line**',
  '`set`',
  'of',
  'the',
  '[page](https://example.org/a)',
  '_tag_',
  'miss',
];
let state = 2004;
let notes = '';
while (notes.length < size * 1024) {
  let line = state % 9 === 0 ? '# ' : state % 4 === 0 ? '- ' : '';
  for (let i = 0; i < 12; i++) {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    line += `${words[(state >>> 8) % words.length]} `;
  }
  notes += `${line}\n`;
}
const html = notes
  .replace(/^# (.*)$/gm, '<h1>$1</h1>')
  .replace(/^- (.*)$/gm, '<li>$1</li>')
  .replace(/\*\*(.+?)\*\*/g, '<b>$1</b>')
  .replace(/`(.+?)`/g, '<code>$1</code>')
  .replace(/_(.+?)_/g, '<i>$1</i>')
  .replace(/\[(.+?)\]\((.+?)\)/g, '<a href="$2">$1</a>');
console.log(notes.length, html.length);
