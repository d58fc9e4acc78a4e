# shellcheck shell=sh
# Stops the controller, the agent and Docker on a machine that was replaced, also for later boots. Deletes no data.
# Leaving the swarm would remove the tasks' anonymous volumes.
set -eu
trap '' HUP PIPE
R=${BELT_ROOT-}
if [ -n "$R" ]; then
  # A machine of the local driver has neither systemd nor Docker.
  rm -f "$R/etc/belt/start"
  [ ! -x "$R/opt/belt/controller/control" ] || "$R/opt/belt/controller/control" stop
  [ -r "$R/var/lib/belt/agent.pid" ] && read -r pid _ <"$R/var/lib/belt/agent.pid" || exit 0
  case $(ps -ww -o command= -p "$pid") in *"$R/opt/belt/belt-agent.mjs run"*) kill "$pid" ;; esac
  exit 0
fi
# volumes/stopped.sh reads the data without Docker.
saved=/var/lib/belt/stopped
mkdir -p "$saved" || :
if root=$(timeout 10 docker info --format '{{.DockerRootDir}}' 2>/dev/null) && [ -n "$root" ]; then
  printf '%s\n' "$root" >"$saved/root" || :
  timeout 10 docker volume ls -q | xargs -r timeout 20 docker volume inspect --format '{{json .}}' >"$saved/volumes" || :
fi
units=
for unit in belt-controller.service belt-agent.service docker.socket docker.service snap.docker.dockerd.service; do
  systemctl cat "$unit" >/dev/null 2>&1 || continue
  units="$units $unit"
done
# Another unit can start one that is only disabled, and a unit in /etc cannot be masked. The disk may be full.
for unit in $units; do
  mkdir -p "/etc/systemd/system/$unit.d" &&
    printf '[Unit]\nConditionPathExists=!%s\n' "$saved" >"/etc/systemd/system/$unit.d/belt-stopped.conf" || :
  systemctl disable -q --no-reload "$unit"
done
[ -z "$units" ] || systemctl daemon-reload || :
for unit in $units; do systemctl stop "$unit"; done
sync
