/**
 * Hosts that use dnf and zypper. Their repositories are unreachable in tests, so Debian machines get the real package
 * managers, a repository with the engine repackaged as RPMs, and another os-release.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';

import { afterAll, describe, expect, test } from 'vitest';

import { Session } from './session.ts';
import { skipReason, until } from './stage.ts';

const MINUTES = 60_000;

/** Usage: `sh emulate fedora|suse`. The last step hides Debian's package tools. */
const EMULATE_DISTRO = `set -e
export DEBIAN_FRONTEND=noninteractive
case $1 in fedora) manager=dnf ;; suse) manager=zypper ;; esac
apt-get -q update && apt-get install -q -y --no-install-recommends rpm createrepo-c iptables $manager
mkdir -p /root/debs /opt/rpms && cd /root/debs
apt-get download -q docker.io containerd runc tini
for deb in *.deb; do dpkg-deb -x $deb engine; done
rm -r engine/usr/share
mkdir -p client/usr/bin && mv engine/usr/bin/docker client/usr/bin/
apt-get download -q libatomic1 && dpkg-deb -x libatomic1_*.deb atomic && rm -r atomic/usr/share
getent group docker || groupadd -r docker
own() { # own NAME FOLDER: a package with the files of the folder
  (cd $2 && find . -type f -o -type l | sed 's/^\\.//; s/.*/"&"/') >files
  cat >spec <<END
%define debug_package %{nil}
%define _binary_payload w1.zstdio
%define __os_install_post %{nil}
Name: $1
Version: 20.10.24
Release: \${release:-1}
Summary: made of Debian files
License: Apache-2.0
AutoReqProv: no
%description
Made of Debian files.
%install
mkdir -p %{buildroot}; cp -a /root/debs/$2/. %{buildroot}/
%files -f /root/debs/files
END
  rpmbuild -bb --quiet --define '_rpmdir /opt/rpms' --define '_build_id_links none' spec
}
if [ $1 = suse ]; then cp -a client/. engine/; own docker engine; else own moby-engine engine; own docker-cli client; fi
if [ $1 = suse ]; then own libatomic1 atomic; else own libatomic atomic; fi
createrepo_c -q /opt/rpms
if [ $1 = fedora ]; then
  mkdir /root/first && cp -a /opt/rpms/. /root/first
  release=2; own moby-engine engine; own docker-cli client
  mv /opt/rpms /root/revised && createrepo_c -q /root/revised && mv /root/first /opt/rpms
fi
if [ $1 = suse ]; then
  zypper --non-interactive addrepo --no-gpgcheck dir:/opt/rpms own
  printf 'ID="opensuse-leap"\\nID_LIKE="suse opensuse"\\nPRETTY_NAME="openSUSE Leap"\\n' >/etc/os-release
else
  mkdir -p /etc/yum.repos.d
  printf '[own]\\nname=own\\nbaseurl=file:///opt/rpms\\ngpgcheck=0\\n' >/etc/yum.repos.d/own.repo
  printf 'ID=fedora\\nPRETTY_NAME="Fedora Linux"\\n' >/etc/os-release
fi
mkdir /root/hidden && mv /usr/bin/apt-get /usr/bin/dpkg-query /root/hidden/
`;

describe.skipIf(skipReason !== null)('hosts with RPM packages', { timeout: 10 * MINUTES }, () => {
  const session = new Session('rpms');
  const hosts = ['fedora', 'suse'];
  afterAll(() => session.close());

  test('install the engine with their package manager, and form a swarm', async () => {
    await session.belt('cluster new --driver docker rpms');
    await session.belt('cluster update install_at_boot=false');
    await session.belt(`create 1gb ${hosts.join(' ')} --image debian-12`);
    writeFileSync(path.join(session.folder, 'emulate'), EMULATE_DISTRO);
    for (const host of hosts) {
      await until('sshd', MINUTES, async () => (await session.tried(`exec ${host} -- true`)).code === 0);
      await session.belt(`cp emulate ${host}:/root/emulate`);
      await session.belt(
        `exec ${host} -- 'sh /root/emulate ${host} >/root/emulate.log 2>&1 || { tail /root/emulate.log; exit 1; }'`,
      );
    }
    const output = await session.belt(`bootstrap ${hosts.join(' ')}`);
    expect(output).toMatch(/^fedora: done: .*install libatomic.*install Docker Engine \(moby-engine\)/m);
    expect(output).toMatch(/^suse: done: .*install libatomic.*install Docker Engine \(docker\)/m);
    await session.belt('swarm init fedora');
    await session.belt('swarm join fedora suse');
    await session.shown('fedora', 1, 2);
  });

  test('dnf installs a new revision of the engine, and the daemon restarts', async () => {
    const upgrade = 'swarm upgrade --engine 20.10 --force fedora';
    const daemon = () => session.on('fedora', 'systemctl show -p MainPID --value docker');
    const before = await daemon();
    expect(await session.belt(upgrade)).toMatch(/^Nothing to do\n/);
    await session.on('fedora', 'cp -a /root/revised/. /opt/rpms');
    await session.belt(upgrade);
    expect(await session.on('fedora', 'rpm -q moby-engine docker-cli')).toMatch(
      /engine-20.10.24-2.*\n.*cli-20.10.24-2/,
    );
    expect(await daemon()).not.toBe(before);
    expect(await session.belt(upgrade)).toMatch(/^Nothing to do\n/);
  });
});
