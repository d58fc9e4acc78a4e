# shellcheck shell=sh
# Prints the services that have a running task on this machine.
[ -z "${BELT_ROOT-}" ] || exit 0
timeout 5 docker ps --filter status=running --filter label=com.docker.swarm.task.id --format 'belt: task {{.Label "com.docker.swarm.service.name"}}'
