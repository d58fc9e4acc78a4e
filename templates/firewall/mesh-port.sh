# shellcheck shell=sh disable=SC1083,SC2317
# Finds out whether datagrams reach the mesh's port on a server that may have nothing installed yet.
#   listen  starts to watch the port
#   send    sends datagrams to `targets`
#   read    stops watching, and reports whether one has arrived
PATH=$PATH:/usr/sbin:/sbin
action={{action}}
port={{port}}
table=belt_probe_{{id}}
targets={{targets}}
file=/run/belt-mesh-probe
is_bound() { grep -qs "^ *[0-9]*: [0-9A-F]*:$(printf %04X "$port") " /proc/net/udp /proc/net/udp6; }
is_counting() { nft list table inet "$table" >/dev/null 2>&1; }
has_heard() {
  if is_counting; then nft list table inet "$table" | grep -q 'packets [1-9]'; else [ -e "$file" ]; fi
}
within_2s() {
  for _ in $(seq 20); do
    ! "$@" || return 0
    sleep 0.1
  done
  return 1
}
is_free() { ! is_bound; }
stop_listener() {
  pid=$(cat "$file.pid" 2>/dev/null)
  if [ -n "$pid" ] && grep -qs belt-mesh-probe "/proc/$pid/cmdline"; then kill "$pid" && within_2s is_free; fi
  rm -f "$file" "$file.pid"
}
case $action in
  listen)
    stop_listener
    if [ -s /var/lib/belt/mesh/address ] || [ "$(timeout 5 wg show belt0 listen-port 2>/dev/null)" = "$port" ]; then
      # WireGuard has the port, so count behind the firewalls. No packet of WireGuard is this short.
      printf 'table inet %s {\nchain input {\ntype filter hook input priority 200\nudp dport %s udp length 18 counter\n}\n}\n' "$table" "$port" |
        nft -f - && echo 'belt: listening'
    elif is_bound; then
      echo 'belt: taken'
    else
      timeout 60 systemd-socket-activate --datagram --listen "0.0.0.0:$port" touch "$file" </dev/null >/dev/null 2>&1 &
      echo $! >"$file.pid"
      # A listener that starts late must not keep the port from WireGuard.
      if within_2s is_bound; then echo 'belt: listening'; else stop_listener; fi
    fi
    ;;
  send)
    # shellcheck disable=SC2016,SC2086
    bash -c 'for _ in 1 2 3; do for host; do printf belt-probe >"/dev/udp/$host/$0"; done; sleep 0.05; done 2>/dev/null' "$port" $targets &&
      echo 'belt: sent'
    ;;
  read)
    # A listener that has timed out proves nothing.
    within_2s has_heard || ! is_bound || echo 'belt: silent'
    ! is_counting || nft delete table inet "$table"
    stop_listener
    ;;
esac
exit 0
