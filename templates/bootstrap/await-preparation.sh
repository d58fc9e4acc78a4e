# Waits for preparation.sh, which would change the facts and hold the package manager's lock, and reports its result.
await_preparation() {
  state=$R/run/belt-preparation
  [ -d "$state" ] || return 0

  polls=0
  while [ ! -e "$state/ended" ]; do
    if [ $((polls % 20)) = 0 ]; then is_preparing || break; fi
    polls=$((polls + 1))
    sleep 0.1
  done
  # Only a machine's first bootstrap reports the result.
  [ -e "$R/etc/belt/agent.json" ] || report_preparation
}

# The user's cloud-init may never end, or may wait for belt. After five minutes, the preparation is cancelled.
is_preparing() {
  if [ ! -h "$state/owner" ] && [ "$polls" -lt 3000 ]; then
    say waiting cloud-init
    return 0
  fi
  [ -n {{is_dry_run}} ] || ln -s cancelled "$state/owner" 2>/dev/null
  kill -0 "$(readlink "$state/owner")" 2>/dev/null && say waiting preparation
}

report_preparation() {
  if [ ! -e "$state/steps.log" ]; then
    say fact preparation-error 'cloud-init did not finish within five minutes'
    return 0
  fi

  step=start
  while read -r _ word rest; do
    case $word in
      begin) step=${rest%%:*} ;;
      note) say fact preparation-note "$rest" ;;
      failed) say fact preparation-error "$step: $(tail -n 3 "$state/errors.log" | tr '\n' ' ' | cut -c1-500)(exit ${rest#* })" ;;
    esac
  done <"$state/steps.log"
  [ -e "$state/ended" ] || say fact preparation-error "$step: it was killed, or timed out"
}
