#!/bin/sh
# Recovers a cluster that has lost its quorum of managers for good: sh managers-lost.sh [REGION LOST]
# LOST is the regions or the cloud that you declare lost. Their nodes are recreated in REGION. Both may be lists: a,b.
# It exits with 5 if the cloud lists a quorum of them as running, because they may still serve clients.
# If your own address has changed, set ALLOW_FROM=me.
set -eu
[ $# -eq 0 ] || set -- --relocate "${2:?specify the lost region after the new one}=$1" --allow-data-loss
set -- "$@" ${ALLOW_FROM:+--allow-from "$ALLOW_FROM"}

# Rebuilds from the most up-to-date surviving manager, and recreates the lost ones.
code=0
belt swarm rebuild --create --yes "$@" || code=$?

# If none answers, rebuild changes nothing and exits with 1. belt recover restores the latest backup once they are lost.
case $code in
  0) ;;
  1) belt recover --yes --allow-data-loss "$@" ;;
  *) exit "$code" ;;
esac

belt swarm status
belt swarm nodes
