# The end of the script that a new machine runs at its first boot. The script has defined `load_tools`, and the steps
# `install_runtime`, `install_libatomic`, `set_kernel`, `set_proxy` and `install_engine`. It only adds what is absent.
export LC_ALL=C HOME=/root PATH="$PATH:/snap/bin"
state=$R/run/belt-preparation
# A bootstrap that has stopped waiting for cloud-init creates this link first.
ln -s "$$" "$state/owner" 2>/dev/null || exit 0

# Any trace of an engine requires the decisions of a bootstrap, which can also merge an existing daemon.json.
is_bare() {
  for program in dockerd docker containerd runc podman; do
    if command -v "$program" >/dev/null 2>&1; then return 1; fi
  done
  [ ! -e "$R/etc/docker/daemon.json" ] && [ "$(systemctl show -p LoadState --value docker.service)" = not-found ]
}
# Ends the steps if the machine could not download Node.js.
require_runtime() {
  until [ -e "$state/runtime-ended" ]; do sleep 0.2; done
  [ -e "$R/opt/belt/node.sha256" ] || exit 0
}

# The network may still be settling. Another attempt delays nothing for as long as the other steps are running.
{
  for pause in 0 3 10; do
    if [ -e "$R/opt/belt/node" ]; then break; fi
    while [ "$pause" -gt 0 ] && [ ! -e "$state/steps-ended" ]; do sleep 1 && pause=$((pause - 1)); done
    [ "$pause" = 0 ] || break
    (
      load_tools
      # The runtime's trial start requires the library, which the other steps install first.
      until has_libatomic || [ -e "$state/steps-ended" ]; do sleep 0.2; done
      if has_libatomic; then install_runtime; fi
    )
  done
  : >"$state/runtime-ended"
} </dev/null >"$state/runtime.log" 2>&1 &

(
  load_tools
  install_libatomic
  [ -e "$R/etc/sysctl.d/60-belt.conf" ] || set_kernel
  [ -e "$R/etc/systemd/system/docker.service.d/belt-proxy.conf" ] || set_proxy
  if is_bare; then install_engine; fi
) </dev/null >"$state/steps.log" 2>"$state/errors.log"
: >"$state/steps-ended"

wait
: >"$state/ended"
