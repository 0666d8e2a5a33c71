/**
 * Pre-warms Python without changing what the script computes.
 *
 * The shim loads installed modules in the order of a cold start, up to the first statement of the task that is not an
 * import. None of the task's own code runs. An import can still depend on the run: it reads the run's variables,
 * argument or input, prints, fails, or imports a module of the task. The shim then executes itself again, and stops
 * before that import.
 *
 * The shim imports only `os` and built-in modules, so that a task can have a `json.py` or `token.py` of its own.
 */
export const PYTHON_SHIM = String.raw`
def serve() -> None:
    import _ast, _frozen_importlib_external as machinery, _signal, os, sys
    file = sys.argv[1]
    limit = int(sys.argv[-1]) if sys.argv[2:] else None
    home = os.getcwd()
    if sys.path[:1] == ['']: sys.path[0] = os.path.dirname(os.path.realpath(file))
    scope = sys.modules['__main__'].__dict__
    del scope['serve']
    scope.update(__file__=file, __loader__=machinery.SourceFileLoader('__main__', file))
    if sys.version_info < (3, 15): scope['__cached__'] = None

    def read(path: 'str | int') -> bytes:
        with open(path, 'rb') as stream: return stream.read()

    def is_own(spec: 'ModuleSpec | None') -> bool:
        paths = [spec.origin if spec.has_location else '/', *(spec.submodule_search_locations or [])] if spec else []
        return any(os.path.abspath(path).startswith(home + '/') for path in paths)

    # The task has a sitecustomize module, which has already run.
    if any(is_own(getattr(module, '__spec__', None)) for module in list(sys.modules.values())): os._exit(1)

    def leading_imports(path: str) -> 'Iterator[tuple[str, list[str]]]':
        for node in compile(read(path), path, 'exec', _ast.PyCF_ONLY_AST, True).body:
            if isinstance(node, _ast.Expr) and isinstance(node.value, _ast.Constant): continue
            if getattr(node, 'is_lazy', False): continue
            if isinstance(node, _ast.Import): imports = [(alias.name, []) for alias in node.names]
            elif isinstance(node, _ast.ImportFrom) and not node.level:
                imports = [(node.module, [alias.name for alias in node.names])]
            else: return
            for name, members in imports:
                spec = machinery.PathFinder.find_spec(name.partition('.')[0])
                if is_own(spec):
                    if (spec.origin or '').endswith('.py'): yield from leading_imports(spec.origin)
                    return
                yield name, members

    words, variables = read('/proc/self/cmdline').split(b'\0')[:-1], dict(os.environ)
    streams = [os.dup(fd) for fd in range(3)]
    loaded, is_loading = 0, True

    def restore_streams() -> None:
        for fd, saved in enumerate(streams):
            os.dup2(saved, fd)
            os.close(saved)

    def restart() -> None:
        if not is_loading: return
        restore_streams()
        os.chdir(home)
        os.execve(sys.executable, [*words, str(loaded)], variables)

    class Environment(type(os.environ)):
        def __getitem__(self, name: 'str | bytes') -> 'str | bytes':
            if os.fsdecode(name).startswith(('FSCHED_', 'TRACEPARENT')): restart()
            return super().__getitem__(name)

    class Arguments(list):
        def __getitem__(self, index: 'int | slice') -> 'str | list[str]':
            if index != 0: restart()
            return super().__getitem__(index)
        def __iter__(self) -> 'Iterator[str]':
            restart()
            return super().__iter__()

    class Finder:
        @staticmethod
        def find_spec(name: str, path: 'list[str] | None' = None, target: object = None) -> None:
            if path is None and is_own(machinery.PathFinder.find_spec(name)): restart()

    # Any read or write of a standard stream moves the offset of this file.
    # Portable builds of Python lack memfd_create.
    if hasattr(os, 'memfd_create'): probe = os.memfd_create('probe')
    else: probe = os.open(os.environ.get('TMPDIR', '/tmp'), os.O_TMPFILE | os.O_RDWR, 0o600)
    os.pwrite(probe, b'\n', 0)
    for fd in range(3): os.dup2(probe, fd)
    sys.argv = arguments = Arguments([file, '0'])
    os.environ.__class__ = os.environb.__class__ = Environment
    sys.meta_path.insert(0, Finder)

    def check() -> None:
        sys.stdout.flush()
        sys.stderr.flush()
        if os.lseek(probe, 0, os.SEEK_CUR) or sys.argv is not arguments or len(arguments) != 2: restart()

    code = None
    try:
        if limit != 0:
            code = compile(read(file), file, 'exec', dont_inherit=True)
            for name, members in leading_imports(file):
                __import__(name, fromlist=members)
                check()
                loaded += 1
                if loaded == limit: break
            check()
    except BaseException: restart()
    is_loading = False
    sys.meta_path.remove(Finder)
    os.environ.__class__ = os.environb.__class__ = Environment.__base__
    restore_streams()
    os.close(probe)

    os.kill(os.getpid(), _signal.SIGSTOP)
    # JSON whose values are all strings is a Python literal.
    request = eval(read(4), {})
    os.environb.update({name.encode(): value.encode() for name, value in request['environment'].items()})
    arguments[1:] = request['arguments']
    sys.argv = list(arguments)

    def report(kind: type, error: BaseException, trace: 'TracebackType | None') -> None:
        while trace and trace.tb_frame.f_code.co_filename == '<string>': trace = trace.tb_next
        hook(kind, error.with_traceback(trace), trace)
    try: exec(code or compile(read(file), file, 'exec', dont_inherit=True), scope)
    except BaseException:
        hook, sys.excepthook = sys.excepthook, report
        raise
serve()
`;
