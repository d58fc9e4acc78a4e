begin engine-config
file=$R/etc/docker/daemon.json
rm -f "$file.before"
[ ! -e "$file" ] || cp -p "$file" "$file.before"
# Save the original configuration, so that uninstalling belt can restore it.
own=$R/var/lib/belt/daemon.json
folder "$R/var/lib/belt"
[ -e "$own.before" ] || if [ -e "$file" ]; then cp "$file" "$own.before"; else fresh "$own.before" :; fi
take {{length}} "$file" 0644
# roll_back REASON: restores the previous configuration after the engine has rejected the new one.
roll_back() {
  if [ -e "$file.before" ]; then mv -f "$file.before" "$file"; else rm -f "$file"; fi
  echo "Docker Engine rejected engine_config: $1" >&2
  exit 1
}
# Validates with the running engine's flags, because the engine rejects a key that is also given as a flag.
validate() {
  pid=$(systemctl show -p MainPID --value docker.service 2>/dev/null) || pid=0
  set --
  if [ "$(cat "/proc/${pid:-0}/comm" 2>/dev/null)" = dockerd ]; then
    while IFS= read -r word; do
      [ -z "$word" ] || set -- "$@" "$word"
    done <<WORDS
$(tr '\0' '\n' <"/proc/$pid/cmdline" | sed 1d)
WORDS
  fi
  "$daemon" "$@" --validate --config-file "$file"
}
# Engines before 23 have no --validate.
if daemon=$(command -v dockerd) && "$daemon" --help 2>/dev/null | grep -q -- --validate; then
  engine_output=$(validate 2>&1) || roll_back "$(printf %s "$engine_output" | tail -n 1)"
fi
case {{how}} in
  reload) systemctl reload docker.service 2>/dev/null || roll_back "it cannot be reloaded" ;;
  restart)
    systemctl reset-failed docker.service 2>/dev/null || :
    if ! systemctl restart docker.service 2>/dev/null; then
      engine_output=$(engine_error docker.service)
      if [ -e "$file.before" ]; then cp -p "$file.before" "$file"; else rm -f "$file"; fi
      systemctl reset-failed docker.service 2>/dev/null || :
      systemctl restart docker.service 2>/dev/null || :
      roll_back "${engine_output:-it does not start with it}"
    fi ;;
esac
rm -f "$file.before"
cp "$file" "$own.ours"
# The list of belt's keys is stored beside daemon.json, because a prepared image keeps nothing of /var/lib/belt.
managed={{managed}}
if [ -n "$managed" ]; then put "$file.belt" "$managed"; else rm -f "$file.belt"; fi
finish
