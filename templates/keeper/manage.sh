# Manages the controller's files on a manager. Runs as root over SSH. BELT_ROOT is only set on machines of `local`.
set -eu
umask 077
R=${BELT_ROOT-}
home=$R/opt/belt/controller
action={{action}}
case $action in
  # The same derivation as in `control`.
  key)
    [ -s "$R/var/lib/belt/pki/seal.key" ] || { echo 'this machine is not a manager' >&2; exit 1; }
    { echo controller; cat "$R/var/lib/belt/pki/seal.key"; } | sha256sum | cut -c1-64 ;;
  secrets) cat "$home/secrets" ;;
  # The running controller loads the new file, and then writes its digest to `loaded`. One that does not is restarted.
  configure)
    gzip -d >"$home/secrets.new"
    sync "$home/secrets.new"
    mv "$home/secrets.new" "$home/secrets"
    digest=$(sha256sum <"$home/secrets" | cut -c1-64)
    tries=0
    while [ $tries -lt 150 ] && "$home/control" running; do
      if grep -qs "$digest" "$R/var/cache/belt-controller/loaded"; then exit 0; fi
      tries=$((tries + 1))
      sleep 0.2
    done
    "$home/control" stop
    "$home/control" start ;;
  revision) if [ -x "$home/control" ] && "$home/control" running; then cat "$home/revision"; fi ;;
  pack) tar -czf - -C "$home" . | base64 ;;
  stage)
    rm -rf "$home.new" "$home.old"
    mkdir "$home.new"
    tar -xzof - -C "$home.new"
    chmod 0700 "$home.new" ;;
  staged) cat "$home.new/revision" 2>/dev/null || : ;;
  check) "$home.new/control" check ;;
  verify) "$home/control" running && "$home/control" check ;;
  discard) rm -rf "$home.new" "$home.old" ;;
  # `replace` keeps the installed controller for `revert`.
  activate | replace)
    "$home.new/control" stop
    rm -rf "$home.old"
    if [ "$action" = replace ] && [ -d "$home" ]; then mv "$home" "$home.old"; else rm -rf "$home"; fi
    mv "$home.new" "$home"
    "$home/control" start ;;
  # Returns to the state before `replace`, from which an interrupted installation resumes.
  revert)
    if [ -d "$home.old" ]; then
      "$home.old/control" stop || ! "$home.old/control" running
      [ ! -d "$home" ] || mv "$home" "$home.new"
      mv "$home.old" "$home"
    fi
    "$home/control" start ;;
  log)
    if [ -z "$R" ]; then journalctl -q -u belt-controller -n 40 -o cat; else tail -n 40 "$R/var/log/belt-controller.log"; fi |
      grep -vE '^(Start|Stopp)(ed|ing) |\.service: (Consumed|Scheduled restart|Failed with result|Deactivated)' | tail -c 2000 ;;
  remove)
    rm -rf "$home.new" "$home.old"
    if [ -x "$home/control" ]; then
      "$home/control" stop
      "$home/control" remove
    fi ;;
esac
