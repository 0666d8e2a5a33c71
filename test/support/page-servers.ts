/**
 * Real web servers that each serve the text "private" at /report and /admin/page, and "open" at /assets/a.css. Most
 * also have a private index at /admin/.
 */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { writeFiles } from './builders/directories.ts';

const PAGES = {
  'www/report': 'private',
  'www/admin/page': 'private',
  'www/admin/index.html': 'private',
  'www/assets/a.css': 'open',
};

const EXPRESS = `const express = require('express');
const app = express()
  .get(['/report', '/admin/:page'], (_, response) => response.send('private'))
  .use(express.static('www'));`;

const NODE = `require('http').createServer(({ url }, response) => {
  const path = require('querystring').unescape(URL.parse(url, 'http://localhost')?.pathname ?? '').replaceAll('\\0', '?');
  require('fs').readFile('www' + require('path').normalize(path), (_, page) => response.end(page));
}).listen(process.env.PORT);`;

const NGINX = `daemon off; master_process off; pid /tmp/nginx.pid; events {}
http {
  access_log off; log_not_found off;
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path /tmp/${name};`).join(' ')}
  server { listen 127.0.0.1:PORT; root www; }
}`;

const GO = `package main
import ("net/http"; "os")
func main() { http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), http.FileServer(http.Dir("www"))) }`;

const TOMCAT = `import org.apache.catalina.startup.Tomcat;
public class Main {
  public static void main(String[] args) throws Exception {
    var tomcat = new Tomcat();
    tomcat.setBaseDir("/tmp");
    tomcat.setPort(Integer.parseInt(System.getenv("PORT")));
    tomcat.getConnector();
    var context = tomcat.addContext("", new java.io.File("www").getAbsolutePath());
    Tomcat.addServlet(context, "files", new org.apache.catalina.servlets.DefaultServlet());
    context.addServletMappingDecoded("/", "files");
    context.addWelcomeFile("index.html");
    tomcat.start();
    tomcat.getServer().await();
  }
}`;

const DATABASE = {
  report: { text: 'private' },
  admin: [{ id: 'page', text: 'private' }],
  assets: [{ id: 'a.css', text: 'open' }],
};

const fromNpm = (name: string) => `npm install --prefix . --no-save --ignore-scripts --no-bin-links ${name}`;
const fromMaven = (name: string) =>
  `mvn --batch-mode --quiet dependency:copy -DoutputDirectory=lib -Dartifact=org.apache.${name}:10.1.34`;

interface PageServer {
  readonly files?: Readonly<Record<string, string>>;
  readonly build?: string;
  /** Absent for a handler. */
  readonly serve?: string;
}

export const PAGE_SERVERS: Readonly<Record<string, PageServer>> = {
  python: { serve: 'exec python3 -m http.server -d www $PORT' },
  node: { files: { 'server.js': NODE }, serve: 'node server.js' },
  express: {
    files: { 'server.js': `${EXPRESS}\napp.listen(process.env.PORT);` },
    build: fromNpm('express@5'),
    serve: 'node server.js',
  },
  'serverless-http': {
    files: { 'index.js': `${EXPRESS}\nexports.handler = require('serverless-http')(app);` },
    build: fromNpm('express@5 serverless-http@3'),
  },
  nginx: {
    files: { 'nginx.conf': NGINX },
    serve: 'sed s/PORT/$PORT/ nginx.conf > /tmp/conf && exec /usr/sbin/nginx -e stderr -p . -c /tmp/conf',
  },
  go: { files: { 'main.go': GO }, build: 'CGO_ENABLED=0 go build -o server main.go', serve: './server' },
  tomcat: {
    files: { 'Main.java': TOMCAT },
    build: `${fromMaven('tomcat.embed:tomcat-embed-core')} && ${fromMaven('tomcat:tomcat-annotations-api')} && javac --release 17 -cp 'lib/*' Main.java`,
    serve: "java -cp '.:lib/*' Main",
  },
  // A whole application. By default it also serves every resource at /ANY/ANY/NAME, which no rule could know.
  'json-server': {
    files: { 'db.json': JSON.stringify(DATABASE), 'routes.json': '{"/:parent/:id/:name": "/none"}' },
    build: fromNpm('json-server@0.17.4'),
    serve:
      'node node_modules/json-server/lib/cli/bin.js --quiet --host 127.0.0.1 --port $PORT --routes routes.json db.json',
  },
};

/** Builds a server once, in the user's cache, and returns its archive. */
export function archiveOf(server: PageServer): string {
  const cache = process.env.XDG_CACHE_HOME || join(homedir(), '.cache');
  const cwd = join(cache, 'fsched', 'page-servers', hash('sha256', JSON.stringify([server, PAGES])));
  const archive = `${cwd}.tar.gz`;
  if (existsSync(archive)) return archive;
  writeFiles(cwd, { ...PAGES, ...server.files });
  const script = `${server.build ?? 'true'} && tar czf "$0.part" . && mv "$0.part" "$0"`;
  execFileSync('sh', ['-c', script, archive], { cwd, encoding: 'utf8' });
  return archive;
}
