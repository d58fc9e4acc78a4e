#!/bin/sh
# Restores a cluster after all machines, and possibly .belt/, were lost:
#   sh everything-lost.sh BACKUP KEY [REGION LOST]
# BACKUP is a directory, s3://BUCKET/PREFIX or a file. KEY is a copy of .belt/CLUSTER/backup.key.
# LOST is the regions or the cloud that you declare lost. Their nodes are recreated in REGION. Both may be lists: a,b.
# If your own address has changed, set ALLOW_FROM=me.
# Set the cloud credentials in the environment. belt backup script prints this script for your cluster.
set -eu
backup=$1 key=$2 relocate=
[ $# -eq 2 ] || relocate="${4:?specify the lost region after the new one}=$3"

set -- backup restore latest --from "$backup" \
  ${relocate:+--relocate "$relocate" --allow-data-loss} ${ALLOW_FROM:+--allow-from "$ALLOW_FROM"}

# Checks the backup and the clouds first. Then recreates the machines with their names, and restores the backup.
belt "$@" --identity "$key" --create --yes

belt swarm status
belt swarm nodes
