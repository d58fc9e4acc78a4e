# Stores the address that the only manager advertises in its Raft state. Follows swarm-address.sh.
address={{address}}
readdress={{readdress}}
root=$(timeout 30 docker info --format '{{.DockerRootDir}}' 2>/dev/null | grep '^/') || fail 'Docker is not responding'
swarm=$root/swarm
# An engine that joined without --advertise-addr may be behind NAT. Raft then has the right address.
grep -qF "\"AdvertiseAddr\":\"$address:2377\"" "$swarm/docker-state.json" || exit 0
store_address
