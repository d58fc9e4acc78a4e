begin start
# Earlier releases kept these.
for file in node.gz node.zst seed.mjs; do gone "$R/opt/belt/$file"; done

restore_previous() (
  # A failing agent is restarted every second, and would report on the new pipe.
  if systemd; then systemctl stop belt-agent 2>/dev/null || :; else stop_agent; fi
  for path in $agent_files; do
    kept=$previous/${path##*/}
    if [ ! -e "$kept" ] || [ "$kept" -ef "$R/$path" ]; then continue; fi
    gone "$R/$path.new"
    duplicate "$kept" "$R/$path.new"
    mv -f "$R/$path.new" "$R/$path"
  done
  rm -rf "$previous"
  if systemd; then systemctl daemon-reload; fi
  listen
  { restart_agent && hear 60; } 2>/dev/null || line=
  say restored "$line"
)

# Nothing is reported until the outcome is settled, because a write to a lost connection would end this shell.
listen
restart_agent && hear 60 || line=
# After an interruption, a rerun may have replaced the pipe. That bootstrap then decides.
if [ -d "$previous" ] && [ "$pipe" -ef /dev/fd/3 ]; then
  if [ "$line" = ready ]; then rm -rf "$previous"; else restore_previous; fi
fi
[ -n "$line" ] || exit 1
say said "$line"
finish
