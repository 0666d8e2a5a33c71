/** A program that occupies disk space through memory mappings alone, without a file name or descriptor. */
import { spawnSync } from 'node:child_process';

/** A script for `python3 -c` that takes a name and a size in MiB. It prints `mapped` and runs until it is killed. */
export const MAPPER = `
import ctypes, os, sys, time
name, size = sys.argv[1], int(sys.argv[2]) << 20
libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p
libc.mmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int, ctypes.c_int, ctypes.c_int, ctypes.c_long]
file = os.open(name, os.O_RDWR | os.O_CREAT)
os.ftruncate(file, size)
at = libc.mmap(None, size, 3, 1, file, 0)
os.close(file)
os.unlink(name)
ctypes.memset(at, 7, size)
print('mapped', flush=True)
time.sleep(1000)
`;

/** A reason to skip, or false if this user can inspect mapped files. */
export const NO_MAPPINGS: string | false = (() => {
  if (process.geteuid?.() !== 0) return 'only root is shown what a mapping is of';
  return spawnSync('python3', ['-c', 'import ctypes']).status === 0
    ? false
    : 'there is no python3 with ctypes';
})();
