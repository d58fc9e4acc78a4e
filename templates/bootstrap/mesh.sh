mark mesh
take {{program}} /opt/belt/mesh 0755
# With SELinux, a service may only run files that are labelled as programs. Files in /opt are not.
[ ! -e /sys/fs/selinux/enforce ] || chcon -t bin_t /opt/belt/mesh 2>/dev/null || :
take {{unit}} /etc/systemd/system/belt-mesh.service 0644
own=/etc/systemd/system/belt-mesh.service.d/user-space.conf
take {{user_space}} "$own" 0644
if /opt/belt/mesh device 2>/dev/null && [ ! -e /run/wireguard/belt0.sock ]; then rm -f "$own"
elif ! command -v wireguard-go >/dev/null; then
  # The kernel has no WireGuard. Debian and Ubuntu package a userspace implementation.
  [ "$(command -v apt)" = apt ] || { echo 'the kernel has no WireGuard, and belt knows no WireGuard package for this system' >&2; exit 1; }
  apt install -y --no-install-recommends wireguard-go || explain
fi
chmod 0755 /etc/systemd/system/belt-mesh.service.d
systemctl enable -q --no-reload belt-mesh
systemctl daemon-reload
systemctl restart belt-mesh
finish
