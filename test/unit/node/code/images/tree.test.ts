import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ArchiveError } from '../../../../../node/code/bundle/member.ts';
import { type Directory, ImageTree, type LayerEntry } from '../../../../../node/code/images/tree.ts';

/** `a/` is a directory, `a -> b` a link, `a = b` a hard link, and anything else a file. */
function entryOf(text: string, content: number): LayerEntry {
  const [path = '', kind, target = ''] = text.split(' ');
  if (kind !== undefined) return { kind: kind === '->' ? 'symlink' : 'hardlink', path, target };
  return path.endsWith('/') ? { kind: 'directory', path } : { kind: 'file', path, content };
}

function treeOf(...layers: string[][]): ImageTree {
  const tree = new ImageTree();
  for (const layer of layers) tree.applyLayer(layer.map(entryOf));
  return tree;
}

/** Lists the entries of a tree. Each file name is followed by the layer that its content comes from. */
const list = ({ children }: Directory, parent = ''): string[] =>
  [...children]
    .flatMap(([name, node]) => {
      if (node.kind === 'symlink') return `${parent}${name} -> ${node.target}`;
      if (node.kind === 'file') return `${parent}${name} ${node.source?.[0] ?? 'empty'}`;
      return node.children.size === 0 ? `${parent}${name}/` : list(node, `${parent}${name}/`);
    })
    .sort();
const merged = (...layers: string[][]): string[] => list(treeOf(...layers).root);

test('a later layer replaces files, links and directories, and merges into directories', () => {
  assert.deepEqual(merged(['a', 'b/x', 'c -> b', 'd/x', 'e'], ['./a', 'b/', 'b/y', 'c/', '/d', 'e/x']), [
    ...['a 1', 'b/x 0', 'b/y 1', 'c/', 'd 1', 'e/x 1'],
  ]);
});

test('a whiteout removes only entries of lower layers, regardless of its position in its own layer', () => {
  assert.deepEqual(merged(['a', 'b/x', 'c'], ['.wh.a', '.wh.b', 'c', '.wh.c', '.wh.missing']), ['c 1']);
  const lower = ['d/old', 'd/sub/old', 'e/kept'];
  for (const upper of [
    ['d/.wh..wh..opq', 'd/sub/new'],
    ['d/sub/new', 'd/.wh..wh..opq'],
  ])
    assert.deepEqual(merged(lower, upper), ['d/sub/new 1', 'e/kept 0']);
  assert.deepEqual(merged(['real/x', 'd -> real'], ['d/', 'd/.wh..wh..opq']), ['d/', 'real/x 0']);
});

test("symbolic links from earlier image layers are resolved inside the image's root", () => {
  assert.deepEqual(merged(['lib -> usr/lib', 'up -> ../../..', 'abs -> /etc'], ['lib/a', 'up/b', 'abs/c']), [
    ...['abs -> /etc', 'b 1', 'etc/c 1', 'lib -> usr/lib', 'up -> ../../..', 'usr/lib/a 1'],
  ]);
  assert.throws(() => merged(['a -> b', 'b -> a'], ['a/x']), ArchiveError);
});

test("a hard link keeps its target's original content, and must point to a file in the image", () => {
  assert.deepEqual(merged(['a'], ['b = a'], ['a']), ['a 2', 'b 0']);
  for (const target of ['missing', 'd', '/etc/hostname', 'out/hostname'])
    assert.throws(() => merged(['d/', 'out -> /etc', `x = ${target}`]), ArchiveError);
});

test('links in the path of a mount point are replaced, and the files behind those links stay reachable', () => {
  const tree = treeOf([
    'run -> /.fsched/outside/x',
    'var -> data',
    'data/db',
    'proc',
    'etc/passwd -> ../users',
    'users',
  ]);
  for (const path of ['/run/secrets', '/var/tmp', '/proc']) tree.makeMountPoint(path, 'directory');
  for (const path of ['/etc/passwd', '/etc/hosts']) tree.makeMountPoint(path, 'file');
  assert.deepEqual(list(tree.root), [
    ...['data/db 0', 'etc/hosts empty', 'etc/passwd 0', 'proc/', 'run/secrets/', 'users 0'],
    ...['var/db -> /data/db', 'var/tmp/'],
  ]);
});

test("a path may pass through 40 links, and a device hides a lower layer's file", () => {
  const chain = (hops: number) => Array.from({ length: hops }, (_, at) => `l${at} -> l${at + 1}`);
  assert.ok(merged(chain(40), ['l0/x']).includes('l40/x 1'));
  assert.throws(() => merged(chain(41), ['l0/x']), ArchiveError);
  const tree = treeOf(['a', 'd/abs -> /b', './'], ['d/abs/c']);
  tree.applyLayer([{ kind: 'special', path: 'a' }]);
  tree.makeDirectory('/d/abs/work');
  assert.deepEqual(list(tree.root), ['b/c 1', 'b/work/', 'd/abs -> /b']);
  assert.throws(() => merged(['a', 'b = a/a']), ArchiveError);
});

test('a whiteout of a directory keeps what its own layer has put there', () => {
  assert.deepEqual(merged(['d/old'], ['d/new', '.wh.d']), ['d/new 1']);
});
