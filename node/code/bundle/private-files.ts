/** Recognizes files that look private: variables, keys, credentials and databases. */
import { closeSync, openSync, readdirSync, readFileSync, readSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { orNull } from '../../base/lib/or-null.ts';

interface Kind {
  /** Matches the file's name. */
  readonly name: RegExp;
  /** Matches its path. */
  readonly path?: RegExp;
  /** Matches its first bytes. */
  readonly content?: RegExp;
  /** Builds also write public files of this kind, such as out/reset-password.txt or a search index. */
  readonly isAlsoBuilt?: true;
}

const HEAD_BYTES = 16 * 1024;
/** A name without an extension, or with that of a data format. Words such as `secret` say nothing about source code. */
const DATA = /^\.?[^.]+$|\.(?:json|ya?ml|toml|ini|cfg|conf|properties|txt|csv|secrets?)$/i;
/** A compiled program has no extension either. */
const TEXT = /^[^\0]*$/;

const KINDS: readonly Kind[] = [
  { name: /\.(?:env|envrc|flaskenv)(?:$|[._-](?!(?:.*\.)?(?:[cm]?[jt]s|map|py)$))|^\.dev\.vars/i },
  { name: /^(?:\.netrc|\.pgpass|\.htpasswd|\.git-credentials|\.pypirc|kubeconfig|local\.settings\.json)$/ },
  { name: /^\.npmrc$/, content: /_(?:auth|authToken|password) *= *["']?[^\s"'$]/ },
  { name: /\.(?:tfvars|tfstate)(?:\.json)?$/ },
  { name: /^id_\w+$|\.(?:pem|key|p8|asc|crt)$/i, content: /-----BEGIN [A-Z ]*PRIVATE KEY/ },
  { name: /\.json$/, content: /"(?:private_key|client_secret)" *: *"/, isAlsoBuilt: true },
  { name: /^(?!.*(?:trust|public)).*\.(?:p12|pfx|jks|keystore|ppk|kdbx)$/i },
  // Keynote's documents are zip files.
  { name: /^(?!.*public).*\.key$/i, content: /^(?!PK|[\s\S]*-----BEGIN )/ },
  { name: /^\.?(?:credentials|secrets?)(?:\.(?:json|ya?ml|toml))?$/i, content: TEXT },
  {
    name: DATA,
    path: /(?:^|[/._-])(?:secrets?|credentials?|passwords?|token|api[_-]?keys?)(?:[._-][^/]*)?$/i,
    content: TEXT,
    isAlsoBuilt: true,
  },
  { name: DATA, path: /(?:^|\/)(?:\.?secrets|\.aws|\.ssh)\//, isAlsoBuilt: true },
  { name: /^env(?:\.\w+)?\.(?:json|ya?ml)$/, isAlsoBuilt: true },
  {
    name: /\.(?:sql|dump|pgdump|rdb)(?:\.(?:gz|bz2|xz|zst|zip))?$/i,
    path: /^(?!.*migrations?\/)/,
    isAlsoBuilt: true,
  },
  { name: /\.(?:db|sqlite3?)$/i, content: /^SQLite format 3/, isAlsoBuilt: true },
  // SQLite keeps recent rows in these files beside a database.
  { name: /\.(?:db|sqlite3?)-(?:wal|shm|journal)$/i, isAlsoBuilt: true },
  { name: /^(?:local_settings\.py|settings_local\.py|wp-config\.php)$/ },
];

/** What editors and people add to the name of a copy. Vim also puts a dot before the name of its swap file. */
const BACKUP = /(?:~|\.(?:bak|backup|old|orig|save|sw[op]))$|(?<=^|\/)\.(?=[^/]+\.sw[op]$)/g;
const SAMPLE = /(?:^|[._-])(?:example|sample|template|dist)(?:[._-]|$)/i;
const PACKAGES = /(?:^|\/)(?:node_modules|site-packages|dist-packages|vendor)\//;
const BUILT =
  /(?:^|\/)(?:dist|build|out|target|_site|\.(?:next|nuxt|output|svelte-kit|aws-sam|[\w-]*cache))\//;

/**
 * The files of third-party packages are public, although some have keys for their tests.
 * @param path relative to `root`, which should be the top of the project, so that the path shows a build directory
 */
export function looksPrivate(root: string, path: string): boolean {
  const name = basename(path);
  const spellings = [path, path.replace(BACKUP, '')];
  const kinds = KINDS.filter(
    (kind) =>
      spellings.some((each) => kind.name.test(basename(each)) && (kind.path?.test(each) ?? true)) &&
      !(kind.isAlsoBuilt && BUILT.test(path)),
  );
  if (kinds.length === 0 || SAMPLE.test(name) || PACKAGES.test(path)) return false;
  const head = orNull(() => headOf(join(root, path))) ?? '';
  return head !== '' && kinds.some(({ content }) => content?.test(head) ?? true) && !isInstalled(root, path);
}

function headOf(file: string): string {
  // Opening a pipe would block.
  if (!statSync(file).isFile()) return '';
  const head = Buffer.alloc(HEAD_BYTES);
  const descriptor = openSync(file, 'r');
  try {
    return head.toString('latin1', 0, readSync(descriptor, head));
  } finally {
    closeSync(descriptor);
  }
}

/** Whether `pip install --target` wrote the file, into a directory that may also have the project's own files. */
function isInstalled(root: string, path: string): boolean {
  return path.split('/').some((_, depth, names) => {
    const directory = join(root, ...names.slice(0, depth));
    const line = `\n${names.slice(depth).join('/')},`;
    return readdirSync(directory)
      .filter((name) => name.endsWith('.dist-info'))
      .some((name) =>
        `\n${orNull(() => readFileSync(join(directory, name, 'RECORD'), 'utf8'))}`.includes(line),
      );
  });
}
