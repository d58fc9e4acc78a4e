#!/bin/sh
# Restores a cluster in another cloud after all managers were lost: sh another-cloud.sh BACKUP KEY DRIVER REGION [LOST]
# REGION may be a list, such as fra1,ams3,lon1. LOST is the cloud or the regions that you declare lost, by default all.
# Set the credentials of both clouds in the environment. If your own address has changed, set ALLOW_FROM=me.
set -eu
backup=$1 key=$2 driver=$3 region=$4 lost=${5:-all}

# Recreates the managers and workers in the new cloud, and restores the services with their volumes.
belt backup restore latest --from "$backup" --identity "$key" --create --yes \
  --relocate "$lost=$driver:$region" --allow-data-loss ${ALLOW_FROM:+--allow-from "$ALLOW_FROM"}

belt swarm status
belt swarm nodes
