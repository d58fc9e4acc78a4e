#!/bin/sh
# Restores a cluster after all machines, and possibly .belt/, were lost: sh everything-lost.sh BACKUP KEY
# BACKUP is a file, a directory or s3://BUCKET/PREFIX. KEY is a copy of .belt/CLUSTER/backup.key.
# Set the cloud credentials in the environment. belt backup script prints this script for your cluster.
set -eu
backup=$1 key=$2

# Checks that the backup can be decrypted, and shows its cluster and age.
belt swarm backup verify "$backup" --identity "$key"

# Recreates the machines with their names and addresses, and restores the backup.
belt swarm restore "$backup" --identity "$key" --create --yes

belt swarm status
belt swarm nodes
