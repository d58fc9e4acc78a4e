#!/bin/sh
# Restores a cluster after all machines, and possibly .belt/, were lost: sh everything-lost.sh BACKUP KEY
# BACKUP is a file, a directory or s3://BUCKET/PREFIX. KEY is a copy of .belt/CLUSTER/backup.key.
# Set the cloud credentials in the environment. belt backup script prints this script for your cluster.
set -eu
backup=$1 key=$2

# Names the newest backup of any format, checks that it can be decrypted, and shows the steps.
belt swarm restore "$backup" --identity "$key" --create --dry-run

# Recreates the machines with their names and addresses, and restores the backup.
belt swarm restore "$backup" --identity "$key" --create --yes

belt swarm status
belt swarm nodes
