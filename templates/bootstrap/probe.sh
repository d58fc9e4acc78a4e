# Says what is there. Changes nothing; one line a fact. BELT_ROOT is set where the machine is a folder of this one (`local`).
R=${BELT_ROOT:-}
umask 077
say() { printf 'belt: %s\n' "$*"; }
# Whether the agent runs: the process of that number began when the agent's did, and is not just waiting to be buried. Sets pid.
alive() {
  pid=
  [ -r "$R/var/lib/belt/agent.pid" ] && read -r pid began <"$R/var/lib/belt/agent.pid" || return 1
  # The portable mode of `local` has no /proc. There the command line tells the agent from a later process with its ID.
  if [ "${BELT_ADDRESS-}" = 127.0.0.1 ]; then
    case $(ps -ww -o command= -p "$pid") in *"/$BELT_MACHINE/root/opt/belt/belt-agent.mjs run"*) return 0 ;; *) return 1 ;; esac
  fi
  { read -r line <"/proc/$pid/stat"; } 2>/dev/null || return 1
  set -- ${line##*) }
  [ "${20}" = "$began" ] && [ "$1" != Z ]
}
probe() {
  say fact root "$R"
  say fact clock "$(date +%s)"
  { read -r arch </proc/sys/kernel/arch; } 2>/dev/null || arch=$(uname -m)
  say fact arch "$arch"
  if [ -r /etc/os-release ]; then while IFS= read -r line; do case $line in ID=* | ID_LIKE=* | VERSION_ID=* | PRETTY_NAME=*) say fact os "$line" ;; esac; done </etc/os-release; fi
  if [ -z "$R" ] && [ -d /run/systemd/system ]; then say fact service systemd; else say fact service start; fi
  if [ -z "$R" ]; then
    say fact hostname "$(uname -n)"
    survey
    if [ -n "$(LD_PRELOAD=libatomic.so.1 /bin/sh -c : 2>&1)" ]; then
      say fact libatomic missing
      # The survey checks the package repositories only on a host without an engine.
      [ -z "$daemon" ] || survey_sources
    fi
  fi
  if [ -h "$R/opt/belt/node" ]; then say fact runtime-link "$(readlink "$R/opt/belt/node")"; fi
  if [ -r "$R/opt/belt/node.sha256" ] && node_version=$(timeout 20 "$R/opt/belt/node" --version </dev/null 2>/dev/null); then
    read -r sum <"$R/opt/belt/node.sha256" && say fact runtime "$sum"
    say fact runtime-version "$node_version"
  fi
  if { read -r _ _ agent_version <"$R/opt/belt/belt-agent.mjs"; } 2>/dev/null; then
    say fact agent-version "$(printf %.80s "$agent_version")"
  fi
  set --
  for path in opt/belt/belt-agent.mjs etc/belt/agent.json etc/belt/start etc/systemd/system/belt-agent.service etc/sysctl.d/60-belt.conf \
    etc/systemd/system/docker.service.d/belt-proxy.conf opt/belt/mesh etc/systemd/system/belt-mesh.service; do
    if [ "$path" = etc/belt/start ] && [ ! -x "$R/$path" ]; then continue; fi
    [ ! -r "$R/$path" ] || set -- "$@" "$R/$path"
  done
  [ $# = 0 ] || sha256sum "$@" | while read -r sum path; do say fact file "$sum" "${path#"$R"}"; done
  for path in "$R"/var/lib/belt/unfinished.*; do [ ! -e "$path" ] || say fact unfinished "${path##*.}"; done
  if [ -r "$R/etc/belt/agent.json" ]; then
    while IFS= read -r line; do case $line in ' "machine": "'*) line=${line#*: \"} && say fact agent-of "${line%\",}" ;; esac; done <"$R/etc/belt/agent.json"
  fi
  if [ -r "$R/var/lib/belt/pki/agent.crt" ]; then say fact certificate "$(base64 <"$R/var/lib/belt/pki/agent.crt" | tr -d '\n')"; fi
  if [ -s "$R/var/lib/belt/pki/ca.crt" ]; then say fact roots "$(base64 <"$R/var/lib/belt/pki/ca.crt" | tr -d '\n')"; fi
  if [ -s "$R/var/lib/belt/pki/agent.key" ]; then say fact key there; fi
  if [ -x /usr/bin/wg ] && [ -x /usr/sbin/nft ] && [ -x /usr/bin/wireguard-go ]; then say fact mesh-tools there; fi
  if [ -x /sbin/mount.nfs ] || [ -x /usr/sbin/mount.nfs ]; then say fact nfs-client there; fi
  if alive; then
    say fact running "$pid"
    for path in opt/belt/belt-agent.mjs opt/belt/node etc/belt/agent.json etc/belt/start; do
      if [ "$R/$path" -nt "$R/var/lib/belt/agent.pid" ]; then say fact outdated "$path"; fi
    done
  fi
  say end
}
await_preparation
probe
