# Removes every identity from the machine that a prepared image is taken from. Nobody can log in afterwards.
set -eu
login={{login}}
defers_engine={{defers_engine}}

data=$(docker info --format '{{.DockerRootDir}}' 2>/dev/null) || data=/var/lib/docker
if [ -e /var/lib/belt/pki ] || [ -e "$data/swarm/docker-state.json" ]; then
  echo 'the machine has been bootstrapped, or has joined a swarm' >&2
  exit 1
fi

# The snapshot must not capture a first boot or a package upgrade halfway.
if command -v cloud-init >/dev/null; then cloud-init status --wait >/dev/null 2>&1 || :; fi
systemctl stop apt-daily.timer apt-daily-upgrade.timer 2>/dev/null || :
while systemctl is-active apt-daily.service apt-daily-upgrade.service | grep -qx activating; do sleep 2; done

for unit in docker.socket docker.service snap.docker.dockerd.service containerd.service; do
  systemctl -q is-active "$unit" || continue
  systemctl stop "$unit"
  [ -z "$defers_engine" ] || systemctl -q disable "$unit"
done
rm -rf "${data:?}/engine-id" "$data/swarm" "$data/network" "$data/buildkit" /etc/docker/key.json \
  /var/lib/containerd/io.containerd.grpc.v1.introspection /etc/belt /var/lib/belt /var/cache/apt/archives/*.deb

# The user data contains the temporary host key.
if command -v cloud-init >/dev/null; then cloud-init clean --logs --seed; fi
rm -f /var/lib/waagent/ovf-env.xml /var/lib/waagent/CustomData /var/lib/waagent/*.pem /var/lib/waagent/*.prv /var/lib/waagent/*.crt

systemctl stop systemd-random-seed.service 2>/dev/null || :
rm -rf /var/lib/systemd/random-seed /var/lib/systemd/credential.secret /var/log/journal/* /var/lib/dhcp/*.leases \
  /var/lib/NetworkManager/secret_key /var/lib/NetworkManager/*.lease
[ -h /var/lib/dbus/machine-id ] || rm -f /var/lib/dbus/machine-id
: >/etc/machine-id

home=$(getent passwd "$login" | cut -d: -f6)
# cloud-init gives the keys to the image's default user too.
cut -d: -f6 /etc/passwd | while read -r other; do
  if grep -qs 'ssh-ed25519 [^ ]* belt-' "$other/.ssh/authorized_keys"; then rm -f "$other/.ssh/authorized_keys"; fi
done
rm -f /etc/ssh/ssh_host_* /etc/ssh/belt_host_key* /root/.ssh/authorized_keys "$home/.ssh/authorized_keys"
sync
fstrim / 2>/dev/null || :
