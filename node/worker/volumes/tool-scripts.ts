/** The shell scripts that copy, pack and unpack volumes with cp, rsync and GNU tar. Each reads /from and writes /to. */
import { SEED_MARKER_OPTION } from './seed-marker.ts';
import { PATH_ERRORS } from './tool-errors.ts';

export const ARCHIVE = 'archive';
/** The directory of a mirror that has the volume's files. */
export const MIRRORED = 'files';

const XATTRS = ['--xattrs', '--xattrs-include=user.*'];

/** The options with which tar writes the archive of a volume. */
export const PACK_OPTIONS: readonly string[] = [
  '--create',
  ...XATTRS,
  '--format=posix',
  '--pax-option=delete=atime,delete=ctime',
  '--sparse',
  '--owner=0',
  '--group=0',
];

const quoted = (words: readonly string[]): string => words.map((word) => `'${word}'`).join(' ');

/**
 * When the kernel writes back a gigabyte at once, every fsync on that disk waits for seconds: those of functions, and
 * those of the Raft log, whose leader then steps down. So a writer waits for the disk after this many bytes.
 */
export const FLUSHED_BYTES = 16 * 2 ** 20;
const RECORD_BYTES = 10_240;
/** The kernel reports a write error to only one sync, so its failure is kept for `SUCCEEDED`. */
const flush = (what: string): string => `sync ${what} || : >/tmp/failed`;
const SUCCEEDED = '[ ! -e /tmp/failed ]';
const pacedBy = (what: string): string =>
  `--checkpoint=${Math.floor(FLUSHED_BYTES / RECORD_BYTES)} '--checkpoint-action=exec=${flush(what)}'`;
/** cp and rsync cannot wait in that way, so a loop flushes behind them. */
const flushing = (script: string): string =>
  `while sleep 0.05 && [ ! -e /tmp/copied ]; do ${flush('-f /to')}; done &
(${script}) || : >/tmp/failed
: >/tmp/copied; wait; ${SUCCEEDED}`;

const PACK = `tar ${quoted(PACK_OPTIONS)}`;
const EXTRACT = `tar --extract ${pacedBy('-f /to')} ${quoted(XATTRS)} --ignore-zeros --no-same-owner --delay-directory-restore -C /to`;

/**
 * Under systemd's RestrictSUIDSGID, no process can set a setuid or setgid bit, so the tools leave them out. They have
 * no effect in a volume, which is mounted nosuid and has one group. tar then leaves out sticky bits too.
 */
const MODES = `umask 0
may_set_ids() { : >/tmp/probe && chmod u+s /tmp/probe 2>/dev/null; }
make_sticky() { (cd /to && xargs -0r chmod +t); }`;

/** Turns the quoted names in tar's listing into formats of printf. */
const STICKY_MEMBERS = String.raw`sed -n '/^block [0-9]*: [-dp].\{8\}[tT] /{
  s/^[^"]*"//; s/"$//; s/%/%%/g; s/\\\\/\\134/g; s/\\\(["?]\)/\1/g; p; }' /tmp/members |
  while IFS= read -r name; do printf "./$name\\000"; done`;

/** tar accepts an archive that was cut off between two members, so its end marker is checked too. */
const UNPACK = String.raw`${MODES}
may_set_ids && modes=--same-permissions || modes=--no-same-permissions
${EXTRACT} $modes --file /from/${ARCHIVE} && ${SUCCEEDED} || exit
tar --list --verbose --numeric-owner --quoting-style=c --ignore-zeros --block-number --file /from/${ARCHIVE} 2>/dev/null |
  LC_ALL=C sed -n '/^block [0-9]*: .\{9\}[tT] /p; $!h; ${'$'}{x;p;}' >/tmp/members
tail -n 1 /tmp/members | grep -q '^block [0-9]*: \*\* Block of NULs' || { echo it is truncated >&2; exit 1; }
may_set_ids || ${STICKY_MEMBERS} | make_sticky
chmod u+rwx /to && sync -f /to`;

const COPY = `${MODES}
if may_set_ids || [ -z "$(find /from -perm /6000 -print -quit)" ]; then cp -a /from/. /to || exit; else
  { ${PACK} -C /from . || : >/tmp/failed; } | ${EXTRACT} --no-same-permissions || exit
  (cd /from && find . -perm -1000 -print0) | make_sticky || exit
fi
sync -f /to`;

/**
 * rsync trusts sizes and times. Writes to mapped pages leave them alone, and so does the renaming of a directory. So
 * `forget` first removes the files that changed since $1, and the directories whose inodes differ from the last pass.
 * It removes parents first, because a parent may still be a link. cp copies large files, since rsync reads every hole.
 * Without --super, rsync would add permissions to some directories.
 */
const MIRROR = String.raw`command -v rsync >/dev/null || { echo the node lacks rsync: install it >&2; exit 1; }
${MODES}
export LC_ALL=C; copy=/to/${MIRRORED}; mkdir -p $copy && : >>/to/directories && cd /from || exit
forget() {
  find . -type f -links 1 -size +16M -fprint0 /tmp/large , \
    -type d -fprintf /tmp/found '%i %p\0' -o -newerct "@${'$'}{1:-0}" -fprint0 /tmp/changed; found=$?
  sort -z /tmp/found >/tmp/directories || exit
  [ -z "$1" ] || comm -z -13 /to/directories /tmp/directories | cut -z -d ' ' -f 2- | sort -z - /tmp/changed |
    (cd $copy && xargs -0r rm -rf) && cat /tmp/directories >/to/directories && [ $found = 0 ]
}
mirror() {
  xargs -0r cp -Rn --parents --no-preserve=mode --preserve=timestamps -t $copy </tmp/large 2>/dev/null
  rsync -rlptHXX --super --specials --sparse --delete --modify-window=-1 --filter='-x! user.*' \
    $(may_set_ids || echo --chmod=ug-s) /from/ $copy
}`;

export const SCRIPTS = {
  // Files vanish during this pass, and the next one repairs whatever it misses. A page that has been written back
  // stamps its file again at the next write. A path that is too long would fail every pass, so it ends the copy.
  mirrorRunning: `${MIRROR}\nsync -f /from || exit; ${flushing(`forget "$1"; ! mirror 2>&1 | grep -aE '${PATH_ERRORS.source}' >&2`)}`,
  mirrorFrozen: `${MIRROR}\nforget "$1" && mirror`,
  copy: flushing(COPY),
  seed: 'cp -Rf /from/. /to && chmod -R u+w /to && sync -f /to',
  /** $1 is the directory of /from to pack, if not all. */
  pack: `${PACK} ${pacedBy(`-d /to/${ARCHIVE}`)} --file /to/${ARCHIVE} -C "/from/$1" . && ${SUCCEEDED}`,
  /** Like `pack`, for a volume that awaits its seed. The part of a seed that it may have is left out. */
  packUnseeded: `${PACK} ${SEED_MARKER_OPTION} --no-recursion --file /to/${ARCHIVE} -C "/from/$1" .`,
  unpack: UNPACK,
};
