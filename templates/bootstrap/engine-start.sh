begin engine
# Starts and enables the engine. dnf packages start no services, and golden images have the engine disabled.
unit={{unit}}
fail_engine() {
  echo "$unit failed to start" >&2
  # Print only the engine's own log. systemd's lines report the exit, but not its cause.
  engine_error "$unit" >&2
  exit 1
}
# With Docker's SysV script, a needless enable reloads systemd several times.
[ "$(systemctl is-enabled "$unit" 2>/dev/null)" = enabled ] || systemctl enable -q "$unit" >/dev/null 2>&1 || :
if ! systemctl start "$unit" 2>/dev/null; then
  # After repeated crashes, systemd refuses to start the unit for a minute.
  systemctl reset-failed "$unit" docker.socket >/dev/null 2>&1 || :
  systemctl start "$unit" 2>/dev/null || fail_engine
fi
tries=0
until [ -S "$R/var/run/docker.sock" ] && systemctl -q is-active "$unit"; do
  tries=$((tries + 1))
  [ "$tries" -lt 300 ] || fail_engine
  sleep 0.2
done
if daemon=$(command -v dockerd); then say engine "$("$daemon" --version 2>/dev/null)"; fi
finish
