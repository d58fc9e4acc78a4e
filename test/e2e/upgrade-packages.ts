/**
 * Upgrade targets for Debian 12 machines: Debian 13's engine, the same engine under Docker CE's package names (which
 * conflict with Debian's), and a small sample package in two versions.
 */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import type { Session } from './session.ts';

/** A command that configures a Debian 13 machine to install the engine from Debian unstable. */
export const UNSTABLE = [
  'printf "Types: deb\\nURIs: http://deb.debian.org/debian\\nSuites: sid\\nComponents: main\\nCheck-Valid-Until: no\\nSigned-By: /usr/share/keyrings/debian-archive-keyring.gpg\\n" >/etc/apt/sources.list.d/sid.sources',
  'printf "Package: *\\nPin: release a=unstable\\nPin-Priority: 100\\n\\nPackage: docker.io docker-cli tini*\\nPin: release a=unstable\\nPin-Priority: 900\\n" >/etc/apt/preferences.d/sid',
].join('; ');

/** Builds the repository in `next/` under the working directory. This host's apt downloads the engine. */
const BUILD_SCRIPT = `set -e; mkdir -p apt/lists/partial apt/archives/partial next old
  for suite in trixie bookworm; do
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian $suite main"
  done >apt/sources.list
  mine="-q -o Dir::State::Lists=$PWD/apt/lists -o Dir::Cache=$PWD/apt -o Dir::Etc::SourceList=$PWD/apt/sources.list -o Dir::Etc::SourceParts=/dev/null"
  apt-get $mine update
  (cd next && apt-get $mine download docker.io/trixie docker-cli/trixie)
  (cd old && apt-get $mine download containerd/bookworm runc/bookworm)
  own() { # own NAME VERSION CONTROL FROM…: a package of another name with the files of these
    name=$1 version=$2 control=$3; shift 3; rm -rf made; dpkg-deb -R "$1" made
    for from; do dpkg-deb -x "$from" made; done
    sed -i '/^\\(Architecture\\|Maintainer\\|Pre-Depends\\):/!d' made/DEBIAN/control
    printf 'Package: %s\\nVersion: %s\\n%b\\nDescription: made of Debian files\\n' $name $version "$control" >>made/DEBIAN/control
    rm made/DEBIAN/md5sums; dpkg-deb -Zzstd -z1 -b made next/$name.deb
  }
  version=5:26.1.5-1~debian.12~bookworm
  own docker-ce $version 'Depends: containerd.io, iptables, libsystemd0, adduser\\nConflicts: docker.io' next/docker.io_*.deb
  own docker-ce-cli $version 'Conflicts: docker.io, docker-cli' next/docker-cli_*.deb
  own containerd.io 1.6.33-1 'Provides: containerd, runc\\nConflicts: containerd, runc' old/containerd_*.deb old/runc_*.deb
  rm -r made old/*.deb
  for version in 1 2; do
    mkdir -p made/DEBIAN
    printf 'Package: belt-sample\\nVersion: %s\\nArchitecture: all\\nMaintainer: belt\\nDescription: nothing\\n' $version >made/DEBIAN/control
    dpkg-deb -b made "$([ $version = 1 ] && echo old || echo next)/belt-sample.deb"
  done
  for file in next/*.deb; do
    dpkg-deb -f $file; echo "Filename: \${file#next/}"; echo "Size: $(stat -c %s $file)"; echo "SHA256: $(sha256sum <$file | cut -d' ' -f1)"; echo
  done >next/Packages
  tar -cf next.tar next old`;

/** Installs the old sample package and adds the repository. */
const ADD_REPOSITORY = `tar -C /opt -x && dpkg -i /opt/old/belt-sample.deb &&
  echo 'deb [trusted=yes] copy:/opt/next ./' >/etc/apt/sources.list.d/next.list`;

/** The archive is cached by the script's hash, because building it takes a minute. */
const CACHED_ARCHIVE = path.join(
  tmpdir(),
  `belt-next-${createHash('sha256').update(BUILD_SCRIPT).digest('hex').slice(0, 12)}.tar`,
);

export async function addUpgradeRepository(session: Session, machines: readonly string[]): Promise<void> {
  const built = existsSync(CACHED_ARCHIVE)
    ? null
    : await session.shell(`${BUILD_SCRIPT}; mv next.tar ${CACHED_ARCHIVE}`);
  if (built !== null && built.code !== 0) throw new Error(built.stderr);
  for (const machine of machines) {
    const output = await session.shell(
      `docker exec -i ${session.container(machine)} sh -c "${ADD_REPOSITORY}" <${CACHED_ARCHIVE}`,
    );
    if (output.code !== 0) throw new Error(`${machine}: ${output.stderr}`);
  }
}

/** Offers the installed packages again, with a higher revision, in a local repository. */
export const patchRepositoryScript = (packages) => `set -e; mkdir -p /opt/patches; cd /opt/patches
for name in ${packages}; do
  apt-get -q download $name; dpkg-deb -R \${name}_*.deb files; rm \${name}_*.deb
  sed -i 's/^Version: .*/&+patch1/' files/DEBIAN/control
  dpkg-deb -Znone -b files $name.deb; rm -r files
done
for file in *.deb; do
  dpkg-deb -f $file; echo "Filename: $file"; echo "Size: $(stat -c %s $file)"; echo "SHA256: $(sha256sum <$file | cut -c1-64)"; echo
done >Packages
echo 'deb [trusted=yes] copy:/opt/patches ./' >/etc/apt/sources.list.d/patches.list`;
