/**
 * The virtual machines' disk: the lab's machine image with Debian's cloud kernel. It is cached by the hash of its
 * inputs. Building it takes a minute and 3 GB, most of it sparse.
 */
import { readFileSync } from 'node:fs';

import { connect } from '../../drivers/docker/driver.ts';
import { UNSTABLE } from '../e2e/upgrade-packages.ts';
import { OPTIONS } from '../e2e/stage.ts';
import { labImage } from '../lab/image.ts';
import { ensureBuilt } from './build.ts';

const BOOT = readFileSync(new URL('boot', import.meta.url), 'utf8');
export const UNIT = `[Unit]
DefaultDependencies=no
After=systemd-remount-fs.service systemd-sysctl.service
Before=network-pre.target ssh.service docker.service
Wants=network-pre.target
[Service]
Type=oneshot
ExecStart=/usr/local/sbin/vm-boot
[Install]
WantedBy=sysinit.target`;
/**
 * Minimizes work for the emulated CPU: only the modules required to find a virtio disk, no JIT (generated code is
 * translated again each time), and less frequent garbage collection. Installing a package neither rebuilds the initrd,
 * which QEMU loads from the host, nor runs unused systemd generators.
 */
const INSTALL = `set -e
export DEBIAN_FRONTEND=noninteractive
apt-get update -q
mkdir -p /etc/initramfs-tools/conf.d
apt-get install -q -y --no-install-recommends initramfs-tools
printf 'MODULES=list\\nCOMPRESS=gzip\\n' >/etc/initramfs-tools/conf.d/vm
printf 'virtio_pci\\nvirtio_blk\\nvirtio_net\\next4\\n' >>/etc/initramfs-tools/modules
apt-get install -q -y --no-install-recommends linux-image-cloud-amd64
echo update_initramfs=no >/etc/initramfs-tools/update-initramfs.conf
mkdir -p /etc/systemd/system-generators
for name in $(ls /usr/lib/systemd/system-generators | grep -v fstab); do ln -sf /dev/null "/etc/systemd/system-generators/$name"; done
printf '%s' "$BOOT" >/usr/local/sbin/vm-boot && chmod 755 /usr/local/sbin/vm-boot
printf '%s' "$UNIT" >/etc/systemd/system/vm-boot.service
systemctl enable vm-boot
set_for() { mkdir -p "/etc/systemd/system/$1.service.d"; printf '[Service]\\nEnvironment=%s\\n' "$2" >"/etc/systemd/system/$1.service.d/vm.conf"; }
set_for belt-agent NODE_OPTIONS=--jitless; set_for docker GOGC=400; set_for containerd GOGC=400
systemctl mask systemd-networkd-wait-online apt-daily.timer apt-daily-upgrade.timer systemd-update-utmp
rm -rf /var/lib/apt/lists/* /var/cache/apt/archives/*.deb /.dockerenv
: >/etc/machine-id`;

/** Replaces GNU's coreutils and sudo with the installed packages rust-coreutils and sudo-rs. */
export const USE_RUST_TOOLS = `for program in /usr/lib/cargo/bin/coreutils/* /usr/lib/cargo/bin/sudo; do
  [ ! -e "/usr/bin/\${program##*/}" ] || ln -sf "$program" "/usr/bin/\${program##*/}"
done
head --version | grep uutils
sudo --version | grep sudo-rs`;

/**
 * What sets Ubuntu 25.10 and later apart, from Debian unstable: AppArmor's `wg` profile, sudo-rs and uutils. The other
 * profiles are removed, because compiling them takes an emulated processor minutes at each boot.
 */
const UBUNTU_LIKE = `${UNSTABLE}
apt-get update -q
apt-get install -q -y --no-install-recommends -t unstable apparmor sudo-rs rust-coreutils
rm /etc/apt/sources.list.d/sid.sources /etc/apt/preferences.d/sid
find /etc/apparmor.d -maxdepth 1 -type f ! -name wg -delete
test -f /etc/apparmor.d/wg
useradd --create-home --shell /bin/bash ubuntu
echo 'ubuntu ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/ubuntu
${USE_RUST_TOOLS}
rm -rf /var/lib/apt/lists/* /var/cache/apt/archives/*.deb`;

/** `prepared` has Docker Engine and WireGuard's tools. `ubuntu-like` has neither, so bootstrap installs them. */
export type DiskKind = 'prepared' | 'ubuntu-like';

export interface Disk {
  readonly disk: string;
  readonly kernel: string;
  readonly initrd: string;
}

/** Returns the disk, and builds it if it is missing. */
export async function ensureDisk(kind: DiskKind = 'prepared'): Promise<Disk> {
  const docker = connect(OPTIONS);
  const isPlain = kind === 'ubuntu-like';
  const image = await labImage(docker, OPTIONS, isPlain, AbortSignal.timeout(600_000));
  const folder = await ensureBuilt({
    image,
    install: isPlain ? `${INSTALL}\n${UBUNTU_LIKE}` : INSTALL,
    env: [`BOOT=${BOOT}`, `UNIT=${UNIT}`],
    extract: `mkdir root
docker export $container | tar -x -C root
${isPlain ? 'cat /etc/resolv.conf' : 'echo nameserver 10.77.0.1'} >root/etc/resolv.conf
printf '127.0.0.1 localhost registry-1.docker.io\\n' >root/etc/hosts
cp -L root/vmlinuz vmlinuz; cp -L root/initrd.img initrd
truncate -s 8G disk
mkfs.ext4 -q -O ^metadata_csum -d root disk
rm -r root`,
  });
  return { disk: `${folder}/disk`, kernel: `${folder}/vmlinuz`, initrd: `${folder}/initrd` };
}
