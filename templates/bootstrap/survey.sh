# Reports the host's state before anything is installed or changed. Not run for machines of the `local` driver.
PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin:/snap/bin
has() { command -v "$1" >/dev/null 2>&1; }
# include firewall/detect.sh

survey() {
  { read -r init </proc/1/comm && say fact init "$init"; } 2>/dev/null
  for manager in apt-get dnf yum zypper apk pacman; do
    if has "$manager"; then say fact manager "$manager"; break; fi
  done
  say fact addresses "$(awk '/32 host LOCAL/ && !seen[last]++ { printf "%s ", last } { last = $2 }' /proc/net/fib_trie 2>/dev/null)"
  { while read -r name size _; do if [ "$name" = MemTotal: ]; then say fact memory "$size"; break; fi; done </proc/meminfo; } 2>/dev/null
  say fact libc "$(getconf GNU_LIBC_VERSION 2>/dev/null || echo other)"
  say fact bits "$(getconf LONG_BIT 2>/dev/null)"
  say fact instance "$(instance)"
  say fact machine-id "$(machine_id)"
  # apt has zstd built in, also where the zstd program is missing.
  if has zstd || { [ -x /usr/lib/apt/apt-helper ] && [ -n "$(apt-config dump APT::Compressor::zstd 2>/dev/null)" ]; }; then say fact zstd there; fi
  survey_disks
  survey_engines
  survey_network
  :
}

# Reports free KB, free inodes and writability for each installation directory, and noexec mounts.
survey_disks() {
  set --
  for folder in /opt /etc /usr /var; do
    [ -d "$folder" ] || continue
    set -- "$@" "$folder"
    [ -w "$folder" ] || say fact read-only "$folder"
  done
  df -Pk "$@" 2>/dev/null | tail -n +2 | while read -r _ _ _ free _ at; do say fact free "$1 $free $at"; shift; done
  df -Pi "$@" 2>/dev/null | tail -n +2 | while read -r _ all _ free _; do [ "$all" = 0 ] || say fact files "$1 $free"; shift; done
  while read -r _ mount _ options _; do
    case $mount:,$options, in
      /:*,noexec,* | /opt:*,noexec,* | /opt/belt:*,noexec,* | /var:*,noexec,* | /var/lib:*,noexec,* | /var/lib/docker:*,noexec,* | /var/lib/containerd:*,noexec,*)
        say fact no-exec "$mount" ;;
    esac
  done </proc/self/mounts
}

# is_engine_empty FOLDER: whether Docker's directory holds no container, volume, image, plugin or Swarm state.
is_engine_empty() (
  [ -e "$1" ] || [ -L "$1" ] || exit 0
  cd "$1" 2>/dev/null && [ -r . ] || exit 1
  # The last pattern matches the directory of a user namespace.
  for entry in containers/* volumes/*/ image/*/imagedb/content/*/* plugins/*/config.json swarm/* [0-9]*.[0-9]*; do
    [ ! -e "$entry" ] || exit 1
  done
)

# Whether the preparation at boot has configured the engine, and nobody has used or changed it since.
is_engine_unused() {
  [ ! -e /etc/belt/agent.json ] && [ -r /var/lib/belt/boot-engine ] &&
    [ "$(cat /etc/docker/daemon.json 2>&1)" = "$(cat /var/lib/belt/daemon.json.ours 2>&1)" ] &&
    is_engine_empty "$(cat /var/lib/belt/boot-engine)"
}

# Reports engines from any source: binaries, processes, the socket, services and packages.
survey_engines() {
  daemon=$(command -v dockerd 2>/dev/null) && say fact engine "$daemon"
  client=$(command -v docker 2>/dev/null) && say fact client "$client"
  # Skip daemons in this host's containers, which have their own PID namespace.
  here=$(readlink /proc/self/ns/pid)
  for process in /proc/[0-9]*; do
    { read -r name <"$process/comm"; } 2>/dev/null || continue
    if [ "$name" != dockerd ] || [ "$(readlink "$process/ns/pid")" != "$here" ]; then continue; fi
    # Report only the flag names, because the values may be secret.
    flags=$(tr '\0' '\n' <"$process/cmdline" | sed -n 's/^\(-[-A-Za-z0-9]*\).*/ \1/p' | tr -d '\n')
    say fact daemon "$(stat -c %u "$process") $(readlink "$process/exe")$flags"
    daemon=${daemon:-$process/exe}
  done
  if [ -n "$daemon" ]; then say fact engine-version "$("$daemon" --version 2>/dev/null)"; fi
  if [ -n "$daemon" ] && is_engine_empty /var/lib/docker; then say fact engine-empty yes; fi
  unused=
  if is_engine_unused; then unused=yes && say fact engine-unused yes; fi
  if [ -e /etc/docker/daemon.json ]; then say fact engine-config "$(base64 </etc/docker/daemon.json | tr -d '\n')"; fi
  if [ -r /etc/docker/daemon.json.belt ]; then say fact engine-managed "$(base64 </etc/docker/daemon.json.belt | tr -d '\n')"; fi
  if [ -S /var/run/docker.sock ] && grep -qs '"data-root"' /etc/docker/daemon.json && systemctl -q is-active docker.service 2>/dev/null; then
    say fact storage-driver "$(timeout 10 docker info --format '{{.Driver}}' 2>/dev/null)"
  fi
  # Inside another engine's container, the data root is on a file system that cannot hold further overlay layers.
  if [ -z "$daemon" ] || [ -n "$unused" ]; then
    say fact file-system "$(stat -f -c %T /var/lib/docker 2>/dev/null || stat -f -c %T /var/lib)"
  fi
  if [ -S /var/run/docker.sock ]; then say fact socket "$(readlink -f /var/run/docker.sock)"; fi
  if [ -d /run/systemd/system ]; then
    systemctl show -p Id -p LoadState -p ActiveState -p UnitFileState docker.service docker.socket snap.docker.dockerd.service \
      firewalld.service nftables.service netfilter-persistent.service iptables.service 2>/dev/null |
      while IFS= read -r line; do say fact unit "$line"; done
  fi
  names='docker.io docker-ce docker-ce-cli docker-cli docker-engine moby-engine moby-cli containerd containerd.io runc podman-docker'
  if has dpkg-query; then
    # shellcheck disable=SC2086
    dpkg-query -W -f '${Package} ${db:Status-Status} ${Version}\n' $names 2>/dev/null
  elif has rpm; then
    # shellcheck disable=SC2086
    rpm -q --qf '%{NAME} installed %{VERSION}\n' $names 2>/dev/null | grep ' installed '
  fi | while IFS= read -r line; do say fact package "$line"; done
  # Check the package repositories only if no engine is installed.
  if [ -z "$daemon" ]; then survey_sources; fi
}

# Checks that one of up to three package repositories resolves and is reachable. Skipped if apt uses a proxy.
survey_sources() {
  if apt-config dump 2>/dev/null | grep -qi '^acquire::https\{0,1\}::proxy[^ ]* "[^"]'; then return; fi
  source_results=$(sed -n 's|^[^#]*\(https\{0,1\}\)://\([^/ ]*@\)\{0,1\}\([A-Za-z0-9.:-]*\).*|\1 \3|p' /etc/apt/sources.list /etc/apt/sources.list.d/*.list /etc/apt/sources.list.d/*.sources 2>/dev/null |
    sort -u | head -n 3 | { while read -r scheme at; do try_source "$scheme" "$at" & done; wait; })
  case $source_results in '' | *fine*) ;; *) say fact "$(printf '%s\n' "$source_results" | head -n 1)" ;; esac
}

# try_source SCHEME HOST[:PORT]
try_source() {
  host=${2%%:*} port=${2##*:}
  if [ "$port" = "$host" ]; then case $1 in https) port=443 ;; *) port=80 ;; esac; fi
  if ! timeout 12 getent ahosts "$host" >/dev/null 2>&1; then echo "unresolved $host"
  elif has bash && ! timeout 8 bash -c ': >"/dev/tcp/$1/$2"' try "$host" "$port" 2>/dev/null; then echo "unreached $host:$port"
  else echo fine; fi
}

survey_network() {
  firewalls=$(describe_firewalls | head -n 20)
  if [ -n "$firewalls" ]; then
    printf '%s\n' "$firewalls" | while IFS= read -r line; do say fact firewall "$line"; done
    if names_agent_port; then say fact agent-port named; fi
  fi
  if [ -e /etc/systemd/system/multi-user.target.wants/belt-ports.service ] && sh /etc/belt-ports/ports.sh check </dev/null >/dev/null 2>&1; then
    say fact opened-ports "$(cat /etc/belt-ports/ports.sh /etc/systemd/system/belt-ports.service /etc/belt-ports/rules | sha256sum | cut -c 1-64)"
  fi
  if lacks_engine_rules; then say fact engine-rules missing; fi
  say fact routes "$(routed_networks)"
  if grep -qsi '^\(export \)\{0,1\}https\{0,1\}_proxy=.' /etc/environment; then say fact proxy there; fi
  # CA6C is port 51820. If belt0 exists, that interface holds the port.
  if [ ! -e /sys/class/net/belt0 ] && grep -qs ': [0-9A-F]*:CA6C ' /proc/net/udp /proc/net/udp6; then say fact mesh-port taken; fi
}
