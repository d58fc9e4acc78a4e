# shellcheck shell=sh
# Prints the services that have a running task on this machine. Fails if Docker runs, but does not list them.
[ -z "${BELT_ROOT-}" ] || exit 0
timeout 5 docker ps --filter status=running --filter label=com.docker.swarm.task.id --format 'belt: task {{.Label "com.docker.swarm.service.name"}}' && exit 0
[ $? != 124 ] && ! grep -qsx dockerd /proc/[0-9]*/comm
