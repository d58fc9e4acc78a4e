/** Debian's cloud-init in the lab's machines. It reads what the cloud's fake has received from a NoCloud seed. */
import type { FirstBoot } from './machines.ts';

/** The lab owns the network and the package sources. */
const IMAGE_CONFIG = {
  network: { config: 'disabled' },
  apt: { preserve_sources_list: true },
  locale: false,
  growpart: { mode: 'off' },
  resize_rootfs: false,
};

/** Adds cloud-init to an image, with the packages that cloud images have beside it. It asks no metadata service. */
export const INSTALL_CLOUD_INIT = `set -e
export DEBIAN_FRONTEND=noninteractive
apt-get update -q
apt-get install -q -y --no-install-recommends cloud-init cloud-guest-utils curl libatomic1 tzdata
rm -rf /var/lib/apt/lists/* /var/cache/apt/archives/*.deb
echo 'datasource_list: [NoCloud, None]' >/etc/cloud/cloud.cfg.d/90-source.cfg
echo '${JSON.stringify(IMAGE_CONFIG)}' >/etc/cloud/cloud.cfg.d/90-lab.cfg`;

/** The lab connects a machine after it has started, so this waits for the network as cloud-init would. */
const BOOT = `set -e
mkdir -p /var/lib/cloud/seed/nocloud /dev/net
(
  umask 077
  cd /var/lib/cloud/seed/nocloud
  printf %s "$USER_DATA" >user-data
  printf %s "$VENDOR_DATA" >vendor-data
  printf %s "$META_DATA" >meta-data
)
printf %s "$LOGIN_CONFIG" >/etc/cloud/cloud.cfg.d/91-login.cfg
unset USER_DATA VENDOR_DATA META_DATA LOGIN_CONFIG
[ -e /dev/net/tun ] || mknod -m 600 /dev/net/tun c 10 200
until ip route | grep -q ^default; do sleep 0.05; done
exec /usr/local/sbin/boot`;

/** Like a real vendor's, this script fails on some boots without any harm. */
const VENDOR_DATA = '#!/bin/sh\necho "the monitoring agent is not available" >&2\nexit 1\n';

/** Returns the container's command and environment. */
export function cloudInitBoot(instance: string, hostname: string, { user, authorizedKeys, userData }: FirstBoot) {
  const metaData = { 'instance-id': instance, 'local-hostname': hostname, 'public-keys': authorizedKeys };
  const login = { disable_root: user !== 'root', system_info: { default_user: { name: user } } };

  return {
    Cmd: ['/bin/sh', '-c', BOOT],
    Env: [
      'container=docker',
      `USER_DATA=${userData ?? ''}`,
      `VENDOR_DATA=${VENDOR_DATA}`,
      `META_DATA=${JSON.stringify(metaData)}`,
      `LOGIN_CONFIG=${JSON.stringify(login)}`,
    ],
  };
}
