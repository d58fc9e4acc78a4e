#!/bin/sh
# Restores a cluster after all machines, and possibly .belt/, were lost: sh everything-lost.sh BACKUP KEY
# BACKUP is a directory, s3://BUCKET/PREFIX or a file. KEY is a copy of .belt/CLUSTER/backup.key.
# Set the cloud credentials in the environment. belt backup script prints this script for your cluster.
set -eu
backup=$1 key=$2

# Only the superseded command accepts a single file with any name.
if [ -f "$backup" ] || [ "$backup" != "${backup%.age}" ]; then
  set -- swarm restore "$backup"
else
  set -- backup restore latest --from "$backup"
fi

# Names the latest backup, checks that it can be decrypted, and shows the steps.
belt "$@" --identity "$key" --create --dry-run

# Recreates the machines with their names and addresses, and restores the backup.
belt "$@" --identity "$key" --create --yes

belt swarm status
belt swarm nodes
