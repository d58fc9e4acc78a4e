# Restarts the swarm from this manager's own directory, as the only manager, if its certificate expired while the
# machine was off.
# Docker only loads such a directory by force, and only if it has not tried to load it before. The engine therefore
# starts without the directory, which is then moved back.
root=$(timeout 30 docker info --format '{{.DockerRootDir}}' 2>/dev/null | grep '^/') || exit 0
swarm=$root/swarm
saved=$swarm.late
fail() { echo "$1" >&2; exit 1; }
if [ ! -d "$saved" ] && [ ! -e "$swarm/belt-late" ]; then
  timeout 30 docker info --format '{{.Swarm.Error}}' 2>/dev/null | grep -Eq 'certificates? ha(s|ve) expired' || exit 0
  [ -d "$swarm/raft" ] || fail 'Docker has no Swarm manager state'
fi
systemctl stop docker.socket docker 2>/dev/null
if [ ! -d "$saved" ]; then
  # The directory is removed below, so it must have been moved.
  if ! touch "$swarm/belt-late" || ! mv "$swarm" "$saved"; then
    systemctl start docker
    fail 'failed to move the Swarm state aside'
  fi
fi
systemctl reset-failed docker.service docker.socket 2>/dev/null
systemctl start docker || fail 'Docker failed to start without Swarm state'
rm -rf "$swarm"
mv -T "$saved" "$swarm" || fail "failed to move the Swarm state back from $saved"
# Reuse the engine's previous addresses.
state_field() { sed -n "s/.*\"$1\": *\"\([^\"]*\)\".*/\1/p" "$swarm/docker-state.json"; }
set -- --advertise-addr "$(state_field AdvertiseAddr)"
[ -z "$(state_field ListenAddr)" ] || set -- "$@" --listen-addr "$(state_field ListenAddr)"
[ -z "$(state_field DataPathAddr)" ] || set -- "$@" --data-path-addr "$(state_field DataPathAddr)"
# "Out of sequence" comes from a needless update of the settings, when the swarm is already running.
error=$(docker swarm init --force-new-cluster "$@" 2>&1 >/dev/null) ||
  case $error in *'out of sequence'*) ;; *) fail "$error" ;; esac
rm -f "$swarm/belt-late"
