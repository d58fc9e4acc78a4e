#!/bin/sh
# Replaces the nodes of a lost datacenter while the managers still have quorum: sh datacenter-lost.sh REGION [LOST]
# REGION gets the new machines. LOST is the region, or REGION/ZONE, that you declare lost. With LOST, both may be
# lists: a,b. If your own address has changed, set ALLOW_FROM=me.
# Without quorum, use managers-lost.sh.
set -eu
region=$1 lost=${2-}

# column NAME COLUMN prints one fact about a machine.
column() { belt ls "$1" --columns "$2" | sed '1d; s/ //g'; }

# Replaces each node that is down with a machine of a new name. belt refuses a node that has data.
replace_nodes() {
  down=$(belt swarm nodes -q --filter status=down)
  [ -n "$down" ] || { echo 'No node is down yet. To declare a region lost, specify it as LOST.' >&2; exit 1; }
  for old in $down; do
    nodes=$(belt swarm nodes -q)
    stem=$(echo "$old" | sed 's/[0-9]*$//')
    last=$(echo "$nodes" | sed -n "s/^${stem}0*\([0-9]*\)\$/\1/p" | sort -n | tail -n 1)
    new=$stem$((${last:-0} + 1))
    belt create --driver "$(column "$old" driver)" "$(column "$old" size)" "$new" --region "$region"
    belt swarm replace "$old" "$new" --yes
    belt rm "$old" --yes
  done
}

if [ -n "$lost" ]; then
  # Recreates its managers and workers with their names and labels, and restores their volumes from the latest backup.
  belt swarm replace --relocate "$lost=$region" --allow-data-loss --yes ${ALLOW_FROM:+--allow-from "$ALLOW_FROM"}
else
  # The managers take some seconds to notice a failure.
  sleep 20
  replace_nodes
fi

belt swarm status
belt swarm nodes
