import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dockerfilesOf, imageOffers } from '../../../../../node/code/plans/image-plan.ts';
import { findServers } from '../../../../../node/code/plans/plan.ts';
import { Project } from '../../../../../node/code/plans/project.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';

const GO = { 'go.mod': 'module shop', 'go.sum': '', 'main.go': 'package main\nfunc main() {}' };
const PYTHON = { 'run.py': '', 'requirements.txt': 'flask' };
const BUNDLED = '{"scripts": {"build": "vite build", "test": "a"}, "devDependencies": {"vite": "7"}}';
const WEB = { 'web/package.json': BUNDLED, 'web/package-lock.json': '' };
const IN_APP = 'FROM base\nWORKDIR /app\nCOPY . .\n';

async function translate(
  Dockerfile: string,
  files: Record<string, string> = PYTHON,
  variables = {},
  mounts: string[] = [],
) {
  const project = new Project(memoryFiles({ ...files, Dockerfile }), variables, mounts);
  const [offer] = await imageOffers(project, (await findServers(project)).servers[0]);
  return { ...offer?.settings, build: offer?.builds.join(' && '), flags: offer?.flags?.join(' ') };
}
const serveOf = async (text: string, files?: Record<string, string>) =>
  (await translate(IN_APP + text, files)).serve;
const buildOf = async (text: string, files?: Record<string, string>) =>
  (await translate(`${IN_APP}${text}\nCMD python run.py`, files)).build;

test("a command gets the project's paths and $PORT, and loses its wrappers", async () => {
  for (const [text, serve] of Object.entries({
    'CMD ["/usr/bin/python3.12", "run.py", "-d", "/my data"]': "python run.py -d '/my data'",
    'cmd exec python \\\r\n# a comment\r\n  /app/run.py --to=/app/data\r': 'python run.py --to=data',
    'EXPOSE 80/tcp\nENTRYPOINT ["node", "a.js"]\nCMD ["--port=80", "80", ":80", "180", "$80"]':
      "node a.js --port=$PORT $PORT :$PORT 180 '$80'",
    'ENTRYPOINT ["/entrypoint.sh"]\nCMD ["python", "run.py"]': 'python run.py',
    'CMD ["/sbin/tini", "--", "gosu", "web", "uv", "run", "--frozen", "./run.py"]': 'python ./run.py',
    'ENV N=2\nCMD python run.py $MORE -n $N -m ${M:-3} -p $PORT 2>&1 | tee log':
      'python run.py -n 2 -m 3 -p $PORT',
    'CMD ["sh", "-c", "flask db upgrade && A=1 flask run"]': 'flask db upgrade && A=1 flask run',
    'CMD ["python", "run.py", "; touch a", "$(id)"]': "python run.py '; touch a' '$(id)'",
    'CMD python run.py --workers $(nproc)': undefined,
    'CMD ["nginx", "-g", "daemon off;"]': undefined,
    'CMD python run.py\nFROM base AS dev\nCMD python other.py': 'python run.py',
  }))
    assert.equal(await serveOf(text), serve, text);
});

test('the exposed port is declared unless the command has it', async () => {
  const portOf = async (text: string) => (await translate(IN_APP + text)).port;
  assert.equal(await portOf('ENV P 8181\nEXPOSE $P\nEXPOSE 22\nCMD python run.py'), 8181);
  assert.equal(await portOf('EXPOSE 8181\nCMD python run.py 8181'), undefined);
  assert.equal(await portOf('EXPOSE 22 9000/udp\nEXPOSE 3478/tcp 2200\nCMD python run.py'), 2200);
  assert.equal(await portOf('FROM a AS b\nCOPY . .\nEXPOSE 81\nFROM b\nCMD python run.py'), 81);
  assert.equal(await portOf('EXPOSE 99999\nCMD python run.py'), undefined);
});

test('an entry point script gives the migrations and the server', async () => {
  const script = [
    '#!/bin/sh',
    'chown -R web /app',
    'WORKERS=3',
    'cd src',
    'python manage.py migrate',
    'if [ -n "$RESET" ]; then',
    '  python manage.py init_demo',
    'fi',
    'set -- "$@" -w $WORKERS',
    'exec su-exec web gunicorn "$@"',
    'gunicorn other &',
  ].join('\n');
  const files = { ...PYTHON, 'src/a.py': '', 'docker/start': script };
  const found = await translate(`${IN_APP}COPY docker/start /usr/bin\nCMD ["start", "shop.wsgi"]`, files);
  assert.equal(
    found.serve,
    'cd src && python manage.py migrate && { gunicorn other & } && gunicorn shop.wsgi -w 3',
  );
  assert.equal(found.build, 'pip install gunicorn');
  assert.equal(await serveOf('CMD ./a.sh', { 'a.sh': './a.sh\n'.repeat(999) }), undefined);
});

test("the detected server replaces one that only the image has, and keeps the image's steps", async () => {
  const files = {
    'manage.py': '',
    'shop/wsgi.py': '',
    'shop/settings.py': 'STATIC_ROOT = 1',
    'requirements.txt': 'django',
  };
  const found = await translate(
    `${IN_APP}RUN KEY=a ./manage.py collectstatic\nCMD ./manage.py migrate && uwsgi a.ini`,
    files,
  );
  assert.equal(found.build, 'KEY=a python ./manage.py collectstatic && pip install gunicorn');
  assert.match(String(found.serve), /^python \.\/manage\.py migrate && gunicorn .* shop\.wsgi:application$/);
});

test("only the steps of the project's own tools are kept", async () => {
  const files = {
    ...PYTHON,
    ...WEB,
    'package.json': BUNDLED,
    'more.txt': '',
    'a.sample': '',
    Makefile: '',
    'build.sh': '',
    'users.sh': '',
  };
  for (const [text, build] of Object.entries({
    'apt-get install -y curl && curl example.org | sh && useradd web && ./users.sh': '',
    'npm ci && npm i -g pm2 && npm test && npm run lint && npm cache clean && yarn build': 'npm run build',
    '--mount=type=cache,target=/a npm --prefix=web ci --legacy-peer-deps':
      '(cd web && npm ci --include=dev --legacy-peer-deps) && rm -rf web/node_modules',
    'cd web; npm install; npx vite build':
      '(cd web && npm install --include=dev && npx vite build) && rm -rf web/node_modules',
    'cd absent && make': '',
    'make $(nproc)': '',
    'npm run assets && python manage.py compress': 'npm run assets && python manage.py compress',
    'pip3 install -U pip gevent==24 -r requirements.txt -r /app/more.txt':
      'pip install gevent==24 -r more.txt',
    'pip install --index-url https://example.org private': '',
    'mkdir -p /app/data /var/log/a web ../b': 'mkdir -p data',
    'cp a.sample a && cp a.sample /etc/a && cp absent b': 'cp a.sample a',
    'make test && make V=$(git describe) all || make other': 'make all',
    'sh build.sh && python manage.py migrate && pybabel compile': 'sh build.sh && pybabel compile',
  }))
    assert.equal(await buildOf(`RUN ${text}`, files), build, text);
  assert.equal(await buildOf('RUN pip install a', { 'package.json': '{}' }), '', 'there is no environment');
  assert.equal(
    await buildOf('RUN make', { Makefile: '', 'web/package.json': BUNDLED, 'web/yarn.lock': '' }),
    'npx --yes -p yarn@1 env make',
  );
});

const FRONT_END =
  'FROM node AS web\nWORKDIR /w\nCOPY web/package*.json ./\nRUN npm ci\nENV VITE_API=/api OTHER=1\nRUN npm run build\n';
const BUILT = '(cd web && npm ci --include=dev && VITE_API=/api npm run build)';

test("one stage's result is copied to where the next stage has it, and a server keeps its packages", async () => {
  const unused = 'FROM node AS unused\nWORKDIR /u\nCOPY . .\nRUN mkdir unused\n';
  const server =
    'FROM node\nWORKDIR /srv\nCOPY --from=web /w/dist ./www/pages\nCOPY --from=web /w/node_modules ./node_modules\nCOPY api/ .\nRUN npm i\nCMD node a.js';
  const found = await translate(FRONT_END + unused + server, { ...WEB, 'api/package.json': '{}' });
  assert.equal(
    found.build,
    `${BUILT} && mkdir -p api/www && cp -rT web/dist api/www/pages && (cd api && npm install --include=dev) && rm -rf web/node_modules`,
  );
  assert.equal(found.serve, 'cd api && node a.js');
});

test('an image of a web server is a static site', async () => {
  const built = await translate(`${FRONT_END}FROM nginx:1\nCOPY --from=0 /w/dist /usr/share/nginx/html`, WEB);
  assert.equal(built.static, 'web/dist');
  assert.equal(built.static_fallback, 'index.html');
  assert.equal(built.build, `${BUILT} && rm -rf web/node_modules`);
  const plain = 'FROM caddy\nCOPY site /srv';
  assert.equal((await translate(plain, { 'site/index.html': '' })).static, 'site');
  assert.equal((await translate(plain, { 'site/a.php': '' })).static, undefined);
  assert.equal((await translate(plain.replace('caddy', 'php'), { 'site/index.html': '' })).static, undefined);
});

test('the Go program that the image starts is built with its tags and linked values', async () => {
  const steps =
    'RUN go mod download && go generate ./... && go build -o /out/tool ./cmd/tool\nRUN go build -a -tags=fts -ldflags "-s -X a.Mode=prod -X a.B=$(id) -X a.Version=1" -o /out/web ./cmd/web';
  const found = await translate(
    `${IN_APP}${steps}\nFROM scratch\nCOPY --from=0 /out/web /web\nCMD ["/web", "serve"]`,
    GO,
  );
  assert.equal(
    found.build,
    "go generate ./... && go build -tags fts -ldflags '-X a.Mode=prod' -o bin/server ./cmd/web",
  );
  assert.equal(found.serve, 'bin/server serve');
  const made = await translate(`${IN_APP}RUN make\nFROM a\nCOPY --from=0 /app/out/shop /bin/shop\nCMD shop`, {
    ...GO,
    Makefile: '',
  });
  assert.equal(made.build, 'make');
  assert.equal(made.serve, 'out/shop');
});

test('a cross-compiling wrapper builds like Go', async () => {
  const files = { ...GO, 'cmd/web/main.go': GO['main.go'] };
  const found = await translate(
    'FROM golang\nCOPY . .\nRUN set -x ; xx-go build -tags "" -a -o /w ./cmd/web\nCMD /w',
    files,
  );
  assert.equal(found.build, 'go build -o bin/server ./cmd/web');
});

test('a program that was compiled beforehand gets the detected build and the arguments', async () => {
  for (const text of [
    'CMD ["/shop", "-db", "a"]',
    'ENTRYPOINT ["/shop"]\nCMD ["-db", "a"]',
    'ENTRYPOINT ["/docker-entrypoint"]\nCMD ["-db", "a"]',
  ]) {
    const found = await translate(`FROM a\n${text}`, GO);
    assert.equal(found.build, 'go build -o bin/server .', text);
    assert.equal(found.serve, 'bin/server -db a', text);
  }
});

test('a directory for data is never replaced with the code', async () => {
  const text = 'FROM a\nWORKDIR /wiki\nCMD ["/shop", "/wiki"]';
  assert.equal((await translate(text, GO)).serve, 'bin/server /wiki');
  assert.equal((await translate(text, GO, {}, ['/wiki'])).serve, 'cd /wiki && "$OLDPWD"/bin/server /wiki');
  assert.equal(
    (await translate(`${IN_APP}CMD python run.py /app/data/a`, PYTHON, {}, ['/app/data'])).serve,
    'python run.py /app/data/a',
  );
});

test("variables are offered, except the user's own, credentials, the system's and paths that do not exist", async () => {
  const text = `${IN_APP}ENV MODE=prod GIVEN=1 SECRET_KEY=a PUID=1 PATH=/a LOG=/var/log DB=sqlite:////data/a WWW=/app/www\nCMD python run.py $GIVEN`;
  const found = await translate(text, PYTHON, { GIVEN: '2' }, ['/data']);
  assert.equal(found.flags, '--env MODE=prod --env DB=sqlite:////data/a --env WWW=www');
  assert.equal(found.serve, 'python run.py "$GIVEN"');
});

test('Dockerfiles are found in their usual places, and one that builds is preferred', async () => {
  const names = [
    'Dockerfile.arm',
    'Dockerfile.dev',
    'tests/Dockerfile',
    'docker/Dockerfile',
    'Containerfile',
  ];
  const project = new Project(memoryFiles(Object.fromEntries(names.map((name) => [name, '']))));
  assert.deepEqual(dockerfilesOf(project), ['Containerfile', 'docker/Dockerfile', 'Dockerfile.arm']);
  const files = { ...GO, 'docker/Dockerfile': `${IN_APP}RUN go build\nCMD ./shop built` };
  assert.equal(
    (await translate('FROM a\nCOPY main.go /\nCMD /shop released', files)).serve,
    'bin/server built',
  );
  const inPart = { 'api/package.json': '{}', 'api/Dockerfile': `${IN_APP}CMD node a.js` };
  assert.equal((await translate('', inPart)).serve, 'cd api && node a.js');
});

test('a script of an image that clones the project is found by the end of its path', async () => {
  assert.equal(
    (await translate('FROM a\nCMD python /opt/shop/run.py /opt/b.py')).serve,
    'python run.py /opt/b.py',
  );
});

test('a generator of Go code is installed before it runs', async () => {
  assert.equal(
    await buildOf('RUN go get -d ./... && go get a.test/rice && rice embed'),
    'export PATH="$PATH:$HOME/go/bin" && go install a.test/rice@latest && rice embed',
  );
});

test('no site is offered that would publish what the image removes or protects', async () => {
  const files = { 'index.html': '', 'site/index.html': '', 'a.conf': 'auth_basic "staff";' };
  const siteOf = async (text: string, more = {}) =>
    (await translate(`FROM nginx\n${text}`, { ...files, ...more })).static;
  assert.equal(await siteOf('RUN rm /html/index.html\nCOPY site /html'), 'site');
  assert.equal(await siteOf('COPY site /html', { '.dockerignore': '*.csv' }), undefined);
  for (const text of [
    'COPY . /html',
    'COPY site /html\nRUN rm /html/a.csv',
    'COPY site /html\nCOPY a.conf /etc/',
  ])
    assert.equal(await siteOf(text), undefined, text);
});

test("a variable for the image's volume stays, so that its data does not go elsewhere unnoticed", async () => {
  const text = `${IN_APP}ENV DATA=/data/a TITLE="My shop"\nVOLUME ["/data"]\nCMD python run.py`;
  assert.equal((await translate(text)).flags, '--env DATA=/data/a --env TITLE=My shop');
  assert.equal((await translate(text, PYTHON, {}, ['data'])).flags, '--env TITLE=My shop');
});

test('exports, here-documents and another escape character are read', async () => {
  const script = { ...PYTHON, 'a.sh': 'export AUTH=on WWW=/app/www PATH=/a\nLOCAL=1\nexec python run.py' };
  assert.equal(await serveOf('CMD ./a.sh', script), 'AUTH=on WWW=www python run.py');
  assert.equal(await serveOf('CMD python run.py\nRUN cat <<EOF\nCMD node b\nEOF'), 'python run.py');
  assert.equal(await buildOf('RUN <<END\nmkdir a\npython run.py\nEND'), 'mkdir -p a && python run.py');
  assert.equal((await translate(`# escape=\`\n${IN_APP}CMD python \`\n run.py`)).serve, 'python run.py');
});

test('of programs in the background, the last is the server and the others run beside it', async () => {
  const script = 'cd api && node /app/api/a.js &\ncd web\nnode b.js &\nwait';
  const found = await translate(`${IN_APP}RUN cd api && npm i\nCMD ./a.sh`, {
    ...WEB,
    'api/package.json': '{}',
    'a.sh': script,
  });
  assert.equal(found.serve, 'cd web && { (cd ../api && node a.js) & } && node b.js');
  assert.equal(found.build, '(cd api && npm install --include=dev)');
});

test('without a manifest, the working directory is the directory that was copied there, or else the top', async () => {
  const files = { 'src/run.py': '', 'etc/a.ini': '' };
  const inSource = await translate(
    'FROM a\nWORKDIR /app\nCOPY src .\nCOPY etc/a.ini ./\nCMD python /app/run.py /app/db',
    files,
  );
  assert.equal(inSource.serve, 'cd src && python run.py db');
  assert.equal(inSource.build, 'cp -rT etc/a.ini src/a.ini');
  const atTop = await translate('FROM a\nWORKDIR /app\nCOPY src lib\nCMD python /app/lib/run.py', files);
  assert.equal(atTop.serve, 'python lib/run.py');
  assert.equal(atTop.build, 'cp -rT src lib');
  assert.equal(
    (await translate('FROM a\nCOPY . .\nCMD python /src/run.py /data', files)).serve,
    'python src/run.py /data',
  );
  assert.equal(await serveOf('WORKDIR dist\nCMD node a'), 'cd dist && node a');
  assert.equal(await serveOf('WORKDIR venv\nCMD node a'), 'node a');
});

test('a console script keeps its arguments, or else gets those that the rules have found', async () => {
  const files = {
    'pyproject.toml': '[project]\nname = "shop"\nscripts.shop = "shop:main"',
    'shop.py': 'import uvicorn\np.add_argument("--port")\ndef main():\n  uvicorn.run(a)',
  };
  assert.equal(await serveOf('CMD ["/venv/bin/python", "/venv/bin/shop", "web"]', files), 'shop web');
  assert.equal(await serveOf('CMD ["shop"]', files), 'shop --port=$PORT');
  assert.equal(await serveOf('CMD ["shop"]', { ...files, 'shop.py': '' }), 'shop');
});

test("a script's tools, and variables that hold only for one command, do not reach the server", async () => {
  for (const [script, serve] of Object.entries({
    'python manage.py runserver\npython -c pass\npython manage.py check': 'python manage.py runserver',
    'A=1\nA=2 true\nif b; then\n  A=3\n  cd x\nfi\npython run.py $A': 'python run.py 1',
    'python run.py\nif a; then\n  python b.py\nfi': 'python run.py',
    'A=1\npython run.py ${A:-2}': 'python run.py 1',
    'python migrate.py &\npython run.py': 'python migrate.py && python run.py',
    'python run.py -a ${A:-$B}': undefined,
  }))
    assert.equal(await serveOf('CMD sh a.sh', { ...PYTHON, 'a.sh': script }), serve, script);
});

test("a Go program's sources, and files that a step may have made, are translated", async () => {
  const goBuild = async (words: string) => (await translate(`${IN_APP}RUN go ${words}\nCMD ./a`, GO)).build;
  assert.equal(await goBuild('build -ldflags -s cmd/*.go'), 'go build -o bin/server ./cmd');
  assert.equal(await goBuild('build -o a a.go b.go'), 'go build -o bin/server a.go b.go');
  assert.equal(await goBuild('build ./...'), 'go build -o bin/server .');
  const copied = await translate(`${IN_APP}${IN_APP}COPY --from=0 /app/a.json b.json\nCMD node a`);
  assert.equal(copied.build, 'if [ -e a.json ]; then cp -rT a.json b.json; fi');
});

test("Bun starts a server, and Yarn's focus installs", async () => {
  assert.equal(await serveOf('CMD ["bun", "run", "src/main.ts"]'), 'bun run src/main.ts');
  const files = { ...PYTHON, 'package.json': '{}', 'yarn.lock': '__metadata:' };
  assert.match((await buildOf('RUN yarn workspaces focus web', files)) ?? '', /yarn install --no-immutable$/);
});

test("a Go build links its release's production mode, and no other value", async () => {
  const flags = '- "-X main.mode=prod"\n- -X main.version=release-{{.Tag}}\n# -X main.old=prod';
  const { build } = await translate('FROM a\nCMD ["/shop"]', { ...GO, '.goreleaser.yml': flags });
  assert.equal(build, "go build -o bin/server -ldflags '-X main.mode=prod' .");
});

test('a bundler that the image runs directly is a build step', async () => {
  const steps = 'RUN grunt test && grunt build';
  assert.equal(await buildOf(steps, { ...PYTHON, 'package.json': '{}' }), 'grunt build');
  assert.equal(await buildOf(steps), '');
});

test("a variable's value keeps the characters that a shell would take for operators", async () => {
  const { flags } = await translate(`${IN_APP}ENV A=db?a=1&b=(2);c#d B="x & y"\nCMD python run.py`);
  assert.equal(flags, '--env A=db?a=1&b=(2);c#d --env B=x & y');
});

test('a stage that mounts the project builds it', async () => {
  const stages = (mount: string) =>
    `FROM go AS b\nWORKDIR /src\nRUN --mount=${mount} go build -tags ui -o /shop .\nFROM a\nCOPY --from=b /shop /shop\nCMD ["/shop"]`;
  assert.match((await translate(stages('type=bind,source=.,target=/src'), GO)).build ?? '', /-tags ui/);
  assert.doesNotMatch((await translate(stages('type=cache,target=/src'), GO)).build ?? '', /-tags ui/);
});

test("a script's server is found behind its own function, and is never an installer", async () => {
  const script =
    'watched() {\n  "$@"\n}\nif true; then\n  watched python3 run.py\n  python3 -m ensurepip\nfi';
  assert.equal(await serveOf('CMD ["./start.sh"]', { ...PYTHON, 'start.sh': script }), 'python run.py');
});

test("a subdirectory's own programs migrate and seed its database", async () => {
  const text = 'CMD cd web && ./node_modules/.bin/prisma migrate deploy && node seed.js && node main.js';
  assert.equal(
    await serveOf(text, WEB),
    'cd web && npx --no-install prisma migrate deploy && node seed.js && node main.js',
  );
});

test("an entry point's directories are made, except the system's and those that need a volume", async () => {
  const files = {
    ...PYTHON,
    'start.sh': 'mkdir -m 700 -p /app/logs tmp /app/db /run/a /data/b\npython run.py',
  };
  const { serve } = await translate(`${IN_APP}VOLUME /app/db\nCMD ./start.sh`, files, {}, ['/data']);
  assert.equal(serve, 'mkdir -p logs tmp /data/b && python run.py');
});

test('a file that is copied to an existing directory keeps its name', async () => {
  const text = 'FROM base\nCOPY run.py /srv/\nADD etc/a.yml /srv\nCMD python /srv/run.py /srv/a.yml';
  assert.equal((await translate(text, { ...PYTHON, 'etc/a.yml': '' })).serve, 'python run.py etc/a.yml');
});

test("of several Go programs, the repository's comes first, and one for development last", async () => {
  const mains = ['a-dev', 'b', 'shop'].map((name) => [`cmd/${name}/main.go`, GO['main.go']]);
  const files = { 'go.mod': 'module example.com/shop/backend', ...Object.fromEntries(mains) };
  const { servers } = await findServers(new Project(memoryFiles(files)));
  assert.deepEqual(
    servers.map(({ serve }) => serve.source.split('/')[1]),
    ['shop', 'b', 'a-dev'],
  );
});
