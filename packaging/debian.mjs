/**
 * Builds the Debian package for this machine's architecture from the output of `npm run build`:
 *
 *     npm run package:deb [FOLDER]        writes fsched_VERSION_ARCHITECTURE.deb, by default to this directory
 *
 * FSCHED_DEB_COMPRESSION replaces xz with another type of `dpkg-deb -Z`, such as none. The script needs only dpkg-deb,
 * strip and gzip. The package includes its own Node, so it does not depend on Debian's.
 */
import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { findCarriedNode, packageRoot } from '../cli/bin/launch.mjs';
import manifest from '../package.json' with { type: 'json' };

const here = dirname(fileURLToPath(import.meta.url));
const architecture = execFileSync('dpkg', ['--print-architecture'], { encoding: 'utf8' }).trim();
const version = `${manifest.version}-1`;

const root = mkdtempSync(join(tmpdir(), 'fsched-deb-'));
/** Resolves a path in the package, and creates its parent directories. */
const at = (path) => {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  return join(root, path);
};
const run = (file, ...args) => execFileSync(file, args, { stdio: ['ignore', 2, 2] });
const filesIn = (folder) =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
/** Compresses a file without recording its name and time, so that equal contents give equal packages. */
const compress = (path) => run('gzip', '-9n', path);

function layOutProgram() {
  const folder = dirname(at('usr/lib/fsched/package.json'));
  const launcher = join(packageRoot, 'dist', `launcher-${process.arch}`);
  if (!existsSync(launcher)) throw new Error(`${launcher} is missing: run "npm run build" to see why`);
  const pack = ['pack', '--ignore-scripts', '--loglevel=error', '--pack-destination', root];
  const tarball = join(root, execFileSync('npm', pack, { cwd: packageRoot, encoding: 'utf8' }).trim());
  run('tar', '-xzf', tarball, '-C', folder, '--strip-components=1');
  rmSync(tarball);
  cpSync(findCarriedNode(packageRoot), at('usr/lib/fsched/bin/node'));
  run('strip', join(folder, 'bin/node'));
  dropForeign(folder);
  cpSync(join(here, 'debian/fsched'), at('usr/bin/fsched'));
}

/**
 * Removes binaries for other architectures, and native source code. Apart from Node, they would be most of the
 * package.
 */
function dropForeign(folder) {
  const level = join(folder, 'node_modules/classic-level');
  for (const name of ['deps', 'binding.cc', 'binding.gyp']) rmSync(join(level, name), { recursive: true });
  for (const file of filesIn(join(level, 'prebuilds')))
    if (!file.includes(`/linux-${process.arch}/`) || file.includes('musl')) rmSync(file);
  const other = { x64: ['arm64', 'arm64'], arm64: ['x64', 'amd64'] }[process.arch];
  for (const name of [
    `launcher-${other[0]}`,
    `sandbox/lambda-bridge-${other[0]}`,
    `sandbox/server-bridge-${other[0]}`,
    `sandbox/restart-${other[0]}.so`,
    `onepass/onepass-${other[1]}-linux`,
  ])
    rmSync(join(folder, 'dist', name), { force: true });
}

function layOutDocuments() {
  const program = join(root, 'usr/lib/fsched');
  const documents = 'usr/share/doc/fsched';
  for (const name of ['README.md', 'docs']) renameSync(join(program, name), at(join(documents, name)));
  renameSync(join(program, 'CHANGELOG.md'), at(join(documents, 'changelog')));
  for (const name of ['LICENSE', 'packaging']) rmSync(join(program, name), { recursive: true });
  writeFileSync(join(root, documents, 'changelog.Debian'), changelog());
  cpSync(join(here, 'debian/copyright'), join(root, documents, 'copyright'));
  renameSync(join(program, 'dist/man'), at('usr/share/man/man1'));
  for (const page of filesIn(join(root, 'usr/share/man'))) compress(page);
  for (const name of ['changelog', 'changelog.Debian']) compress(join(root, documents, name));
  cpSync(join(here, 'debian/lintian-overrides'), at('usr/share/lintian/overrides/fsched'));
}

function layOutCompletion() {
  const PLACES = {
    bash: 'usr/share/bash-completion/completions/fsched',
    zsh: 'usr/share/zsh/vendor-completions/_fsched',
    fish: 'usr/share/fish/vendor_completions.d/fsched.fish',
  };
  for (const [shell, path] of Object.entries(PLACES)) {
    const args = [join(packageRoot, 'dist/fsched.js'), 'completion', shell];
    writeFileSync(at(path), execFileSync(findCarriedNode(packageRoot), args));
  }
}

const day = new Date(process.env.SOURCE_DATE_EPOCH ? process.env.SOURCE_DATE_EPOCH * 1000 : Date.now());
const MAINTAINER = 'fsched <fsched@localhost>';
const changelog = () => `fsched (${version}) unstable; urgency=medium

  * See changelog.gz for what is new.

 -- ${MAINTAINER}  ${day.toUTCString().replace('GMT', '+0000')}
`;

function layOutControl() {
  cpSync(join(here, 'fsched.service'), at('usr/lib/systemd/system/fsched.service'));
  cpSync(join(here, 'config.json'), at('etc/fsched/config.json'));
  const files = filesIn(root);
  const kibibytes = Math.ceil(files.reduce((sum, file) => sum + statSync(file).size, 0) / 1024);
  const sums = execFileSync(
    'md5sum',
    files
      .map((file) => relative(root, file))
      .filter((file) => !file.startsWith('etc/'))
      .sort(),
    { cwd: root },
  );
  writeFileSync(at('DEBIAN/md5sums'), sums);
  writeFileSync(join(root, 'DEBIAN/conffiles'), '/etc/fsched/config.json\n');
  const control = readFileSync(join(here, 'debian/control'), 'utf8');
  const facts = { VERSION: version, ARCHITECTURE: architecture, SIZE: kibibytes, MAINTAINER };
  writeFileSync(
    join(root, 'DEBIAN/control'),
    control.replaceAll(/@([A-Z]+)@/g, (_, name) => facts[name]),
  );
  for (const name of ['postinst', 'prerm', 'postrm'])
    cpSync(join(here, 'debian', name), join(root, 'DEBIAN', name));
}

/**
 * Sets fixed file permissions, so that the package does not depend on the umask or on the source files' permissions.
 */
function setModes() {
  const programs = new Set([
    'usr/bin/fsched',
    'usr/lib/fsched/bin/node',
    'DEBIAN/postinst',
    'DEBIAN/prerm',
    'DEBIAN/postrm',
  ]);
  for (const file of filesIn(root)) {
    const name = relative(root, file);
    chmodSync(
      file,
      programs.has(name) || /\/dist\/(launcher-|sandbox\/\w+-bridge-|onepass\/onepass-)/.test(name)
        ? 0o755
        : 0o644,
    );
  }
  run('find', root, '-type', 'd', '-exec', 'chmod', '755', '{}', '+');
}

try {
  layOutProgram();
  layOutDocuments();
  layOutCompletion();
  layOutControl();
  setModes();
  const target = join(resolve(process.argv[2] ?? '.'), `fsched_${version}_${architecture}.deb`);
  run(
    'dpkg-deb',
    '--root-owner-group',
    `-Z${process.env.FSCHED_DEB_COMPRESSION || 'xz'}`,
    '--build',
    root,
    target,
  );
  process.stderr.write(`built ${basename(target)}: ${Math.round(statSync(target).size / 1024 ** 2)} MiB\n`);
} finally {
  rmSync(root, { recursive: true });
}
