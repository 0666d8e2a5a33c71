/** The debug modes of real Django and Flask. This installs packages from the machine's registries. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FunctionUser } from '../support/function-user.ts';
import { sharedCluster } from '../support/shared-cluster.ts';

const oneNode = sharedCluster(1, ['--function-urls', '127.0.0.1:0']);

const DJANGO = `import os
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path, re_path
case = os.environ["CASE"]
settings.configure(
    DEBUG=os.environ["DEBUG"] == "1",
    ROOT_URLCONF=__name__,
    SECRET_KEY="test",
    ALLOWED_HOSTS=["shop.example.com"] if case == "other host" else ["*"],
    SECURE_SSL_REDIRECT=case == "SSL redirect",
    MIDDLEWARE=[] if case == "no middleware" else [
        "django.middleware.security.SecurityMiddleware",
        "django.middleware.common.CommonMiddleware",
    ],
)
page = lambda request: HttpResponse("shop")
urlpatterns = {
    "no URLs": [],
    "catch-all": [re_path("", page)],
    "own 404 page": [re_path("", lambda request: HttpResponse("missing", status=404))],
    "failing view": [re_path("", lambda request: 1 / 0)],
}.get(case, [path(f"page/{n}", page) for n in range(2000)])
application = get_wsgi_application()
`;
const CASES = [
  'many URLs',
  'no URLs',
  'no middleware',
  'other host',
  'SSL redirect',
  'catch-all',
  'own 404 page',
  'failing view',
];

test('Django can be public exactly if DEBUG is off', async (t) => {
  using user = new FunctionUser((await oneNode()).first);
  for (const [release, name] of [
    ['django', 'shop'],
    ['django==4.2.*', 'older'],
  ] as const) {
    user.write({ [`${name}/requirements.txt`]: `${release}\ngunicorn`, [`${name}/site_wsgi.py`]: DJANGO });
    const deploy = ['deploy', name, '--serve', 'gunicorn site_wsgi', '--url', 'public'];
    for (const each of CASES)
      await t.test(`${release}: ${each}`, async () => {
        const flags = [...deploy, '--env', `CASE=${each}`];
        await user.ok(...flags, '--env', 'DEBUG=0');
        assert.match(await user.fails(5, ...flags, '--env', 'DEBUG=1'), /runs Django with DEBUG on/);
      });
  }
});

test("Flask can be public exactly if Werkzeug's debugger is off", async () => {
  using user = new FunctionUser((await oneNode()).first);
  user.write({
    'notes/requirements.txt': 'flask',
    'notes/app.py': 'import flask\napp = flask.Flask("notes")',
  });
  await user.ok('deploy', 'notes', '--serve', 'flask run --port $PORT', '--url', 'public');
  assert.match(await user.fails(5, 'update', 'notes', '--env', 'FLASK_DEBUG=1'), /Werkzeug's debugger/);
});
