/**
 * `npm run build:packages` writes the release artifacts to `packages/`: the npm package, a standalone binary and a
 * Debian package for x64, checksums, and an install script for the binary. `--arm64` also builds for arm64.
 * `--image [BASE]` also builds a container image in the Docker Engine.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { machine, tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { runtimePackage, runtimeProgram } from '../../src/bootstrap/runtime-program.ts';
import { buildBinary } from './binary.ts';
import { stageFiles, buildDeb } from './deb.ts';
import { addRuntimeNotices } from './runtime-notices.ts';

const root = fileURLToPath(new URL('../..', import.meta.url));
const out = path.join(root, 'packages');
const { version } = JSON.parse(readFileSync(path.join(root, 'package.json'), 'utf8')) as { version: string };
const requested = process.argv.slice(2);
const folder = mkdtempSync(path.join(tmpdir(), 'belt-packages-'));
const run = (program: string, ...args: string[]): void =>
  void execFileSync(program, args, { stdio: ['ignore', 'inherit', 'inherit'] });

try {
  rmSync(out, { recursive: true, force: true });
  mkdirSync(out);
  run('npm', 'pack', '--silent', '--pack-destination', out, root);
  const archive = path.join(out, `swarmbelt-${version}.tgz`);
  run('tar', '-xzf', archive, '-C', folder);
  const unpacked = path.join(folder, 'package');
  addRuntimeNotices(path.join(unpacked, 'dist'), path.dirname(path.dirname(await runtimeProgram(machine()))));
  const embedded = path.join(folder, 'embedded.tgz');
  const members = execFileSync('tar', ['-tzf', archive], { encoding: 'utf8' }).trim().split('\n');
  run('tar', '-czf', embedded, '--format=ustar', '--mtime=@0', '--owner=0', '--group=0', '-C', folder, ...members);
  for (const name of ['THIRD-PARTY-NOTICES.txt', 'sbom.cdx.json'])
    copyFileSync(path.join(unpacked, 'dist', name), path.join(out, name));
  const archs = [
    { uname: 'x86_64', node: 'x64', arch: 'amd64' },
    ...(requested.includes('--arm64') ? [{ uname: 'aarch64', node: 'arm64', arch: 'arm64' }] : []),
  ];
  for (const { uname, node, arch } of archs) {
    const program = await runtimeProgram(uname);
    await buildBinary(path.join(out, `belt-${version}-linux-${node}`), program, embedded, folder);
    const files = path.join(folder, arch);
    const { name, version: runtimeVersion } = runtimePackage(uname);
    const release = { version, arch, unpacked, runtime: program, name, runtimeVersion };
    stageFiles(files, release);
    buildDeb(path.join(out, `belt_${version}_${arch}.deb`), files, release);
  }
  const image = requested.indexOf('--image');
  if (image >= 0) {
    const base = requested[image + 1];
    rmSync(path.join(folder, 'amd64/DEBIAN'), { recursive: true });
    renameSync(path.join(folder, 'amd64'), path.join(folder, 'root'));
    const file = fileURLToPath(new URL('./Dockerfile', import.meta.url));
    const from = base === undefined || base.startsWith('--') ? [] : ['--build-arg', `BASE=${base}`];
    run('docker', 'build', '--quiet', '--tag', `belt:${version}`, '--tag', 'belt', '--file', file, ...from, folder);
  }
  const files = readdirSync(out);
  const sums = files.map((name) => {
    const sha256 = createHash('sha256').update(readFileSync(path.join(out, name)));
    return `${sha256.digest('hex')}  ${name}\n`;
  });
  writeFileSync(path.join(out, 'SHA256SUMS'), sums.join(''));
  copyFileSync(fileURLToPath(new URL('./install.sh', import.meta.url)), path.join(out, 'install.sh'));
  run('ls', '-l', out);
} finally {
  rmSync(folder, { recursive: true, force: true });
}
