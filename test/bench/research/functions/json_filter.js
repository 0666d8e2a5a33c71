/** Answers requests from a document in JSON, which is parsed for each. Size: records, some 400 bytes of objects and text. */
const size = Number(process.argv.at(-1));
const records = Array.from({ length: size }, (_, id) => ({
  id,
  user: { name: `user ${Math.imul(id, 40_503) & 0xffff}`, active: id % 3 > 0 },
  scores: [id % 7, id % 11, id % 13],
  note: 'as agreed by telephone',
}));
const text = JSON.stringify(records);
let found = 0;
for (let request = 0; request < Math.max(3, 6000 / size); request++) {
  const active = JSON.parse(text).filter(({ user, scores }) => user.active && scores[0] === request % 7);
  found += JSON.stringify(active).length;
}
console.log(text.length, found);
