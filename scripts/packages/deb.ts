/** Builds the Debian package. It includes Node.js, so no download is required. */
import { spawnSync } from 'node:child_process';
import { chmodSync, cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';

import { COMPLETION_SCRIPTS } from '../../src/cli/args/completion-scripts.ts';

export interface Release {
  readonly version: string;
  /** `amd64` or `arm64`. */
  readonly arch: string;
  /** The unpacked npm package. */
  readonly unpacked: string;
  /** The Node.js executable, and the name and version of the npm package in which belt looks for it. */
  readonly runtime: string;
  readonly name: string;
  readonly runtimeVersion: string;
}

/** Copies the package's files into `root`. */
export function stageFiles(root: string, { unpacked, runtime, name, runtimeVersion }: Release): void {
  const home = path.join(root, 'usr/lib/belt');
  const node = path.join(home, 'node_modules', name);
  for (const folder of [home, path.join(root, 'usr/bin'), path.join(root, 'usr/share/doc/belt'), `${node}/bin`])
    mkdirSync(folder, { recursive: true });
  for (const part of ['dist', 'templates', 'package.json', 'README.md', 'docs', 'examples', '.belt.yml.example'])
    cpSync(path.join(unpacked, part), path.join(home, part), { recursive: true });
  cpSync(runtime, path.join(node, 'bin/node'));
  chmodSync(path.join(node, 'bin/node'), 0o755);
  writeFileSync(path.join(node, 'package.json'), JSON.stringify({ name, version: runtimeVersion }));
  for (const [from, to] of [
    ['LICENSE', 'copyright'],
    ['CHANGELOG.md', 'changelog'],
    ['dist/THIRD-PARTY-NOTICES.txt', 'THIRD-PARTY-NOTICES.txt'],
    ['dist/sbom.cdx.json', 'sbom.cdx.json'],
  ] as const)
    cpSync(path.join(unpacked, from), path.join(root, 'usr/share/doc/belt', to));
  const extraFiles: Readonly<Record<string, string | Uint8Array>> = {
    'usr/share/man/man1/belt.1.gz': gzipSync(readFileSync(path.join(unpacked, 'dist/belt.1')), { level: 9 }),
    'usr/share/bash-completion/completions/belt': COMPLETION_SCRIPTS.bash,
    'usr/share/fish/vendor_completions.d/belt.fish': COMPLETION_SCRIPTS.fish,
  };
  for (const [file, content] of Object.entries(extraFiles)) {
    mkdirSync(path.dirname(path.join(root, file)), { recursive: true });
    writeFileSync(path.join(root, file), content);
  }
  const launcher = path.join(root, 'usr/bin/belt');
  const program = `/usr/lib/belt/node_modules/${name}/bin/node`;
  writeFileSync(launcher, `#!/bin/sh\nexec ${program} /usr/lib/belt/dist/belt.cjs "$@"\n`);
  chmodSync(launcher, 0o755);
}

/** Builds `file` from the directory `root` with dpkg-deb. */
export function buildDeb(file: string, root: string, { version, arch }: Release): void {
  mkdirSync(path.join(root, 'DEBIAN'));
  const control = [
    'Package: belt',
    `Version: ${version}`,
    `Architecture: ${arch}`,
    // dpkg warns about a package without this field.
    `Maintainer: ${process.env['BELT_DEB_MAINTAINER'] || 'Unspecified'}`,
    'Depends: libc6 (>= 2.28), libstdc++6, libatomic1',
    'Suggests: docker-cli, openssh-client',
    'Section: admin',
    'Priority: optional',
    'Description: create and operate Docker Swarm clusters',
    ' belt provisions cloud machines or existing hosts with agents and certificates,',
    ' spreads managers across datacenters, and recovers clusters after failures.',
    '',
  ];
  writeFileSync(path.join(root, 'DEBIAN/control'), control.join('\n'));
  const args = ['--build', '--root-owner-group', '-Zgzip', '-z6', root, file];
  const { status, error } = spawnSync('dpkg-deb', args, { stdio: ['ignore', 'ignore', 'inherit'] });
  if (status !== 0) throw error ?? new Error(`dpkg-deb exited with ${status}`);
}
