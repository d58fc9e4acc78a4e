# Replaces this engine's swarm directory with a manager's copy, and restarts the swarm from it as the only manager.
# Stdin has one line with the IDs of lost nodes, then the packed directory. Prints the IDs of the remaining nodes.
name={{name}}
address={{address}}
# The address with its prefix length if it is a mesh address. The agent sets up the mesh later.
mesh={{mesh}}
# A Node.js program if the copied manager had another address.
readdress={{readdress}}
# One line for each pin whose services must not start: the constraint, and the label that records why.
stops={{stops}}
root=$(timeout 30 docker info --format '{{.DockerRootDir}}' 2>/dev/null | grep '^/') || fail 'Docker is not responding'
swarm=$root/swarm
# The marker is stored in the swarm directory, so it is deleted when the engine leaves the swarm.
mark=$swarm/belt-restored
IFS= read -r gone
is_manager() { [ "$(timeout 30 docker info --format '{{.Swarm.ControlAvailable}}' 2>/dev/null)" = true ]; }
# A surviving worker can reconnect at any moment, and belt may be interrupted before its next request.
stop_services() {
  placements=$(docker service ls --filter mode=replicated --format '{{.ID}} {{.Replicas}}' | awk '$2 ~ /\/1$/ { print $1 }' |
    xargs -r docker service inspect --format '{{.ID}} {{json .Spec.TaskTemplate.Placement}}') || return
  printf '%s\n' "$stops" | while read -r pin label; do
    for id in $(printf '%s\n' "$placements" | grep -F "\"$pin\"" | cut -d' ' -f1); do
      update service update --detach --replicas 0 --label-add "$label" "$id"
    done
  done
}
if [ "$(cat "$mark" 2>/dev/null)" = "done $name" ] && is_manager; then
  cat >/dev/null
  docker node ls -q
  exit
fi
state=$(timeout 30 docker info --format '{{.Swarm.LocalNodeState}}' 2>/dev/null)
[ "$state" = inactive ] || [ "$(cat "$mark" 2>/dev/null)" = "begun $name" ] || fail "Docker is already part of a swarm ($state)"
# An engine that starts with the directory first looks for the other managers for 20 s, and rejects a directory whose
# certificate has expired. An engine that runs without a swarm can be forced to load it at once, whatever its age.
if [ "$state" != inactive ]; then
  systemctl stop docker.socket docker 2>/dev/null
  rm -rf "$swarm"
  systemctl reset-failed docker.service docker.socket 2>/dev/null
  systemctl start docker || fail 'Docker failed to start without Swarm state'
fi
rm -rf "$swarm"
mkdir -p -m 700 "$swarm"
tar -xz --no-same-owner -C "$swarm" || fail 'failed to extract the Swarm state'
echo "begun $name" >"$mark"
if [ -n "$mesh" ]; then
  ip -o -4 address show dev belt0 | grep -qF " $mesh " || { ip address flush dev belt0; ip address add "$mesh" dev belt0; }
  ip link set dev belt0 up || fail 'the mesh interface is down'
  set -- --listen-addr "$address" --data-path-addr "$address"
fi
force_new_cluster "$@"
self=$(docker info --format '{{.Swarm.NodeID}}')
update node update --availability drain "$self"
# After a failure, belt stops them through the API.
[ -z "$stops" ] || stop_services
[ -z "$readdress" ] || store_address
# Remove the former managers and the lost nodes, so that any that return are no longer members.
for id in $(docker node ls -q --filter role=manager) $gone; do
  [ "$id" = "$self" ] || docker node rm --force "$id" >/dev/null 2>&1
done
for role in worker manager; do update swarm join-token --rotate -q "$role"; done
echo "done $name" >"$mark"
docker node ls -q
