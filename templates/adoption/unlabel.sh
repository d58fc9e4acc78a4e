# shellcheck shell=sh disable=SC1083
# Removes the node labels that the agents maintained, unless a service refers to them. Runs on a manager.
set -eu
PATH=$PATH:/usr/local/bin:/snap/bin
services=$(docker service ls -q)
specs=$(printf %s "$services" | xargs -r docker service inspect)
nodes=$(docker node ls -q)
for node in $nodes; do
  labels=$(docker node inspect --format {{labels}} "$node")
  set --
  for label in belt.driver belt.datacenter belt.region belt.size belt.spot; do
    case $specs in *"labels.$label"*) continue ;; esac
    case $labels in *"\"$label\":"*) set -- "$@" --label-rm "$label" ;; esac
  done
  [ $# = 0 ] || docker node update "$@" "$node" >/dev/null
done
