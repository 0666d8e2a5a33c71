/** Finds what changed between two versions of a page's tree. Size: its elements, some 200 bytes in each version. */
const size = Number(process.argv.at(-1));
const grow = (version) => {
  const elements = [{ tag: 'body', text: '', children: [] }];
  for (let i = 1; i < size; i++) {
    const mixed = Math.imul(i, 2_654_435_761) >>> 0;
    const element = {
      tag: mixed & 1 ? 'div' : 'p',
      text: `${mixed % 97 === version ? 'new' : mixed & 255}`,
      children: [],
    };
    elements[mixed % i].children.push(element);
    elements.push(element);
  }
  return elements[0];
};
const changes = (before, after) => {
  let count = before.tag === after.tag && before.text === after.text ? 0 : 1;
  for (let i = 0; i < after.children.length; i++)
    count += i < before.children.length ? changes(before.children[i], after.children[i]) : 1;
  return count;
};
const versions = [grow(1), grow(2)];
let found = 0;
for (let round = 0; round < Math.max(4, 20_000 / size); round++)
  found += changes(versions[round & 1], versions[1]);
console.log(found);
