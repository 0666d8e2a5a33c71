/** Python wheels and npm tarballs, and a loopback registry that serves them to clients with the password. */
import { hash } from 'node:crypto';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createTlsServer, type ServerOptions } from 'node:https';
import type { TestContext } from 'node:test';
import { gzipSync } from 'node:zlib';
import { packTar } from 'modern-tar';
import { storedZip } from './builders/archives.ts';
import { listenOnFreePort } from './local-server.ts';

export const PASSWORD = 'registry-password';

export const wheelName = (name: string, version: string): string => `${name}-${version}-py3-none-any.whl`;

/** Builds a wheel with a module and a console script called `name`. The script prints the version. */
export function wheel(name: string, version: string, requires: readonly string[] = []): Buffer {
  const info = `${name}-${version}.dist-info`;
  const files = {
    [`${name}.py`]: `def main() -> None: print("${version}")\n`,
    [`${info}/METADATA`]: `Metadata-Version: 2.1\nName: ${name}\nVersion: ${version}\n${requires.map((line) => `Requires-Dist: ${line}\n`).join('')}`,
    [`${info}/WHEEL`]: 'Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n',
    [`${info}/entry_points.txt`]: `[console_scripts]\n${name} = ${name}:main\n`,
    [`${info}/RECORD`]: '',
  };
  return storedZip({
    ...files,
    [`${info}/RECORD`]: Object.keys(files)
      .map((path) => `${path},,\n`)
      .join(''),
  });
}

/** Builds the npm tarball of a package that exports its version. */
export async function tarball(name: string, version: string, fields: object = {}): Promise<Buffer> {
  const files = {
    'package.json': JSON.stringify({ name, version, ...fields }),
    'index.js': `module.exports = '${version}';`,
  };
  const entries = Object.entries(files).map(([path, body]) => ({
    header: { name: `package/${path}`, size: body.length, mtime: new Date(0) },
    body,
  }));
  return gzipSync(await packTar(entries));
}

export async function startRegistry(t: TestContext, tls?: ServerOptions, { isPublic = false } = {}) {
  const pages = new Map<string, string | Buffer>();
  const accepted = [`Basic ${btoa(`user:${PASSWORD}`)}`, `Bearer ${PASSWORD}`];
  const serve: RequestListener = ({ url = '', headers }, response) => {
    const page = pages.get(url);
    if (!isPublic && !accepted.includes(headers.authorization ?? '')) response.writeHead(401).end();
    else if (page === undefined) response.writeHead(404).end();
    else
      response
        .setHeader('content-type', url.startsWith('/simple/') ? 'text/html' : 'application/octet-stream')
        .end(page);
  };
  const server = tls ? createTlsServer(tls, serve) : createServer(serve);
  const host = `127.0.0.1:${await listenOnFreePort(server)}`;
  t.after(() => void server.close());
  return {
    host,
    index: `${tls ? 'https' : 'http'}://${isPublic ? '' : `user:${PASSWORD}@`}${host}/simple`,
    addWheel(name: string, version: string, requires: readonly string[] = []): void {
      const file = wheelName(name, version);
      const content = wheel(name, version, requires);
      pages.set(`/${file}`, content);
      pages.set(
        `/simple/${name}/`,
        `${pages.get(`/simple/${name}/`) ?? '<!DOCTYPE html>'}<a href="/${file}#sha256=${hash('sha256', content)}">${file}</a>`,
      );
    },
    async addTarball(name: string, version: string, fields: object = {}): Promise<void> {
      const path = `/${name}/-/${name}-${version}.tgz`;
      const content = await tarball(name, version, fields);
      const dist = {
        tarball: `http://${host}${path}`,
        integrity: `sha512-${hash('sha512', content, 'base64')}`,
      };
      const { versions = {} } = JSON.parse(String(pages.get(`/${name}`) ?? '{}'));
      versions[version] = { name, version, dist, ...fields };
      pages
        .set(path, content)
        .set(`/${name}`, JSON.stringify({ name, versions, 'dist-tags': { latest: version } }));
    },
  };
}
