/** A RubyGems source on loopback. It serves gems that Debian's packages have installed, packed again. */
import { execFile, spawnSync } from 'node:child_process';
import { createReadStream, mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { listenOnFreePort } from './local-server.ts';

const GEMS = ['sinatra', 'rack', 'rack-protection', 'mustermann', 'ruby2_keywords', 'tilt', 'webrick'];
/** Writes the gems, and the index that Bundler's compact index client reads. */
const PACK = String.raw`
require 'digest'; require 'fileutils'; require 'rubygems/package'
root = Dir.pwd
FileUtils.mkdir_p %w[gems info]
versions = ARGV.map do |name|
  spec = Gem::Specification.find_by_name(name).dup
  tree = "#{root}/trees/#{name}"
  FileUtils.mkdir_p "#{tree}/lib"
  # Debian installs some gems into Ruby's own load path.
  if Dir.exist?(spec.full_gem_path) then FileUtils.cp_r "#{spec.full_gem_path}/.", tree
  else FileUtils.cp_r Dir["#{RbConfig::CONFIG['vendordir']}/#{name}{,.rb}"], "#{tree}/lib" end
  Dir.chdir(tree) do
    spec.executables = spec.executables.select { |each| File.exist?("#{spec.bindir}/#{each}") }
    spec.extra_rdoc_files = spec.test_files = []
    spec.files = Dir['**/*'].select { |path| File.file?(path) }
    Gem::Package.build(spec, true, false, "#{root}/gems/#{spec.file_name}")
  end
  needs = spec.runtime_dependencies.map { |each| "#{each.name}:#{each.requirement.as_list.join('&')}" }
  info = "---\n#{spec.version} #{needs.join(',')}|checksum:#{Digest::SHA256.file("gems/#{spec.file_name}")}\n"
  File.write "info/#{name}", info
  "#{name} #{spec.version} #{Digest::MD5.hexdigest(info)}\n"
end
File.write 'versions', "---\n#{versions.join}"
`;

export const NO_GEMS =
  spawnSync('ruby', ['-e', 'ARGV.each { |name| gem name }', 'bundler', ...GEMS]).status !== 0 &&
  'it needs ruby-bundler, ruby-sinatra and ruby-webrick';

export class GemServer implements Disposable {
  readonly #root = mkdtempSync(join(tmpdir(), 'fsched-gems-'));
  readonly #server = createServer(({ url = '' }, response) => {
    this.requests.push(url);
    createReadStream(join(this.#root, join('/', url)))
      .on('error', () => response.writeHead(404).end())
      .pipe(response);
  });
  /** The directory of the `.gem` files. */
  readonly gems = join(this.#root, 'gems');
  readonly requests: string[] = [];
  url = '';

  static async start(): Promise<GemServer> {
    const server = new GemServer();
    await promisify(execFile)('ruby', ['-e', PACK, ...GEMS], { cwd: server.#root });
    server.url = `http://127.0.0.1:${await listenOnFreePort(server.#server)}`;
    return server;
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections();
    rmSync(this.#root, { recursive: true, force: true });
  }
}
