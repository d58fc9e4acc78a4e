# Runs before boot on a machine that was created from a snapshot. Like cloud-init, it resets the identity once.
set -eu
instance={{instance}}
if [ "$(cat /etc/belt-instance 2>/dev/null)" != "$instance" ]; then
  rm -rf /etc/belt /var/lib/belt /etc/ssh/ssh_host_* /root/.ssh/authorized_keys /var/lib/dbus/machine-id
  ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
  : >/etc/machine-id
  echo "$instance" >/etc/belt-instance
fi
