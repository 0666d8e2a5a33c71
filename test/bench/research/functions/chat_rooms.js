/** Passes messages on to those who are in a room. Size: people, some 300 bytes each, in rooms of a dozen. */
const size = Number(process.argv.at(-1));
let state = 1988;
const below = (end) => {
  state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
  return Math.floor((state / 2 ** 32) * end);
};
const people = Array.from({ length: size }, (_, id) => ({ id, unread: 0, last: null, seen: [] }));
const rooms = Array.from({ length: Math.ceil(size / 6) }, () => new Set());
for (const person of people) for (let i = 0; i < 2; i++) rooms[below(rooms.length)].add(person);
for (let message = 0; message < 12_000; message++) {
  const text = `message ${message}`;
  for (const person of rooms[below(rooms.length)]) {
    person.unread++;
    person.last = text;
    if (person.seen.push(message) > 8) person.seen = [];
  }
}
console.log(people.reduce((sum, { unread }) => sum + unread, 0));
