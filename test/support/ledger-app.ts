/** A web server that adds a row to SQLite for each event, and records whether two versions ever had its volume at once. */
export const LEDGER = `import fcntl, glob, http.server, json, os, sqlite3, sys, time, uuid
VERSION, INSTANCE = os.environ.get("V", "0"), uuid.uuid4().hex
own = open(f"data/{VERSION}.lock", "a")
fcntl.flock(own, fcntl.LOCK_SH)
def sql(text, *values):
    db = sqlite3.connect("data/ledger.db", timeout=60, isolation_level=None)
    try:
        return db.execute(text, values).fetchall()
    finally:
        db.close()
def add(note):
    sql("insert into rows values (?, ?)", note, VERSION)
kept = sqlite3.connect("data/ledger.db", timeout=60)
kept.executescript("pragma journal_mode=wal; create table if not exists rows (note, version)")
for path in set(glob.glob("data/*.lock")) - {own.name}:
    with open(path) as other:
        try:
            fcntl.flock(other, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            add("overlap")
        if os.path.exists(path):
            os.remove(path)
if sys.argv[1:]:
    add(sys.argv[1])
    time.sleep(3600 if sys.argv[1] == "worker" else 0)
    sys.exit()
if os.environ.get("BROKEN"):
    sys.exit("broken on purpose")
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        event = json.loads(self.rfile.read(int(self.headers["content-length"])))
        if "note" in event:
            add(event["note"])
        body = json.dumps({"version": VERSION, "instance": INSTANCE, "rows": sql(event.get("sql", "select 1"))}).encode()
        self.send_response(200)
        self.send_header("content-length", len(body))
        self.end_headers()
        self.wfile.write(body)
    def log_message(self, *_):
        pass
http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
`;

export const LEDGER_FILES = {
  'ledger/ledger.py': LEDGER,
  'ledger/Procfile':
    'web: python3 ledger.py\nworker: python3 ledger.py worker\nrelease: python3 ledger.py release\n',
};
