/**
 * The lab's machine image. It extends the docker driver's image so that scenarios do not wait for packages, with Docker
 * Engine (BELT_LAB_ENGINE: 20.10, 26.1 or 28.5), the WireGuard tools and a small web server image. It is cached by the
 * hash of its inputs.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';

import type Docker from 'dockerode';

import { ensureImage } from '../../drivers/docker/image.ts';
import type { DockerOptions } from '../../drivers/docker/options.ts';
import { UNSTABLE } from '../e2e/upgrade-packages.ts';
import { INSTALL_CLOUD_INIT } from './cloud-init.ts';

const BOOT = readFileSync(new URL('lab-boot', import.meta.url), 'utf8');
const PACKAGES = 'iptables ca-certificates wireguard-tools wireguard-go nftables curl busybox-static rsync libatomic1';
/** Debian 12's static busybox crashes on DNS lookups. */
const NEWER_BUSYBOX = `cat >/etc/apt/sources.list.d/next.sources <<'END'
Types: deb
URIs: http://deb.debian.org/debian
Suites: trixie
Components: main
Signed-By: /usr/share/keyrings/debian-archive-keyring.gpg
END
cat >/etc/apt/preferences.d/next <<'END'
Package: *
Pin: release n=trixie
Pin-Priority: 100

Package: busybox-static
Pin: release n=trixie
Pin-Priority: 900
END`;
/** Available engines: the Debian release, its packages, and a command to run before installing them. */
const ENGINES = {
  '20.10': { image: 'debian-12', packages: 'docker.io', before: NEWER_BUSYBOX },
  '26.1': { image: 'debian-13', packages: 'docker.io docker-cli', before: 'true' },
  '28.5': { image: 'debian-13', packages: 'docker.io docker-cli', before: UNSTABLE },
} as const;
const version = (process.env['BELT_LAB_ENGINE'] ?? '26.1') as keyof typeof ENGINES;
const ENGINE = ENGINES[version];
const WEB_ARCHIVE = '/usr/share/lab-web.tar';
/** Imports the web server image on first boot. */
const WEB_UNIT = `[Unit]
After=docker.service
Requires=docker.service
ConditionPathExists=!/etc/lab-web
[Service]
Type=oneshot
ExecStart=/usr/bin/docker import ${WEB_ARCHIVE} web
ExecStart=/usr/bin/touch /etc/lab-web
[Install]
WantedBy=multi-user.target`;
/** Builds a stock cloud image, which adds only the first-boot script. */
const PLAIN = `set -e
printf '%s' "$BOOT" >/usr/local/sbin/lab-boot && chmod 755 /usr/local/sbin/lab-boot
rm -f /etc/ssh/ssh_host_*`;

/** Shell commands that copy the web server into the folder `$web`. They require a static busybox. */
const WEB_FILES = `web=$(mktemp -d)
mkdir "$web/bin" "$web/www"
cp /bin/busybox "$web/bin/"
for one in $(busybox --list); do ln -s busybox "$web/bin/$one" 2>/dev/null || true; done
head -c 300000 /dev/zero >"$web/www/big"`;

/** Builds an image with all packages preinstalled. */
const PREPARED = `set -e
export DEBIAN_FRONTEND=noninteractive
printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d
${ENGINE.before}
apt-get update -q
apt-get install -q -y --no-install-recommends ${ENGINE.packages} ${PACKAGES}
rm -rf /usr/sbin/policy-rc.d /var/lib/apt/lists/* /var/cache/apt/archives/*.deb /etc/ssh/ssh_host_*
${WEB_FILES}
tar -C "$web" -cf ${WEB_ARCHIVE} .
rm -r "$web"
printf '%s' "$WEB_UNIT" >/etc/systemd/system/lab-web.service
systemctl enable lab-web
printf '%s' "$BOOT" >/usr/local/sbin/lab-boot && chmod 755 /usr/local/sbin/lab-boot`;

/** Returns the web server's files from the prepared image as a tar archive. Builds the image if it is missing. */
export async function webArchive(docker: Docker, options: DockerOptions, signal: AbortSignal): Promise<Buffer> {
  const container = await docker.createContainer({ Image: await labImage(docker, options, false, signal) });
  try {
    const parts: Buffer[] = [];
    for await (const part of await container.getArchive({ path: WEB_ARCHIVE })) parts.push(part as Buffer);
    // The engine wraps the file in another tar archive.
    return execFileSync('tar', ['-xO'], { input: Buffer.concat(parts), maxBuffer: 64 * 1024 * 1024 });
  } finally {
    await container.remove({ force: true, v: true });
  }
}

/** Returns the image's tag. A missing image takes a minute to build, or two without the driver's base image. */
export async function labImage(
  docker: Docker,
  options: DockerOptions,
  isPlain: boolean,
  signal: AbortSignal,
): Promise<string> {
  const install = isPlain ? PLAIN : PREPARED;
  const base = await ensureImage(docker, { ...options, image_from: 'debootstrap' }, signal, ENGINE.image);
  return extend(docker, base, install);
}

/** Returns the tag of an image that adds Debian's cloud-init to `base`. */
export const withCloudInit = (docker: Docker, base: string): Promise<string> =>
  extend(docker, base, INSTALL_CLOUD_INIT);

async function extend(docker: Docker, base: string, install: string): Promise<string> {
  const hash = createHash('sha256').update([base, install, BOOT, WEB_UNIT].join('\0')).digest('hex').slice(0, 12);
  const tag = `belt-lab-machine:${hash}`;
  const existing = await docker.listImages({ filters: { reference: [tag] } });
  if (existing.length > 0) return tag;
  const container = await docker.createContainer({
    Image: base,
    Cmd: ['/bin/sh', '-c', install],
    Env: [`BOOT=${BOOT}`, `WEB_UNIT=${WEB_UNIT}`],
  });
  try {
    await container.start();
    const { StatusCode: status } = (await container.wait()) as { StatusCode: number };
    if (status !== 0) {
      const log = (await container.logs({ stdout: true, stderr: true, tail: 5 })).toString('utf8');
      throw new Error(`Failed to build the lab's machine image: ${log}`);
    }
    const [repo, version] = tag.split(':');
    await container.commit({ repo, tag: version, changes: 'CMD ["/usr/local/sbin/lab-boot"]' });
  } finally {
    await container.remove({ force: true, v: true });
  }
  return tag;
}
