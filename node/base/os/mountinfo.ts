/** Parses /proc/PID/mountinfo (proc_pid_mountinfo(5)). */
interface MountEntry {
  /** The directory of the file system that appears at `point`. */
  readonly root: string;
  readonly point: string;
  readonly options: readonly string[];
  readonly type: string;
}

/** The kernel writes spaces, tabs, newlines and backslashes in octal. */
const decode = (field: string): string =>
  field.replace(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 8)));

export const parseMounts = (text: string): MountEntry[] =>
  text
    .split('\n')
    .filter(Boolean)
    .map((line) => {
      const [, , , root = '', point = '', options = '', ...rest] = line.split(' ').map(decode);
      return { root, point, options: options.split(','), type: rest[rest.indexOf('-') + 1] ?? '' };
    });
