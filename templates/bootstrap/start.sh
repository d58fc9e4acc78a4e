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

# Whether the runtime or the agent is another file than the kept one. The agent may be a link to a shared file.
is_new_program() {
  for file in node belt-agent.mjs; do
    [ "$previous/$file" -ef "$R/opt/belt/$file" ] || cmp -s "$previous/$file" "$R/opt/belt/$file" || return 0
  done
  return 1
}

# An agent reports that it is ready before it meets the cluster, so a new program must also keep running for 5 s.
keeps_running() (
  alive || exit 1
  first=$pid
  for _ in 1 2 3 4 5; do
    sleep 1
    alive && [ "$pid" = "$first" ] || exit 1
  done
)

# Nothing is reported until the outcome is settled, because a write to a lost connection would end this shell.
listen
restart_agent && hear 60 || line=
if [ "$line" = ready ] && [ -d "$previous" ] && is_new_program && ! keeps_running; then
  line='it exited right after it had reported that it was ready'
fi
# After an interruption, a rerun may have replaced the pipe. That bootstrap then decides.
if [ -d "$previous" ] && [ "$pipe" -ef /dev/fd/3 ]; then
  if [ "$line" = ready ]; then rm -rf "$previous"; else restore_previous; fi
fi
[ -n "$line" ] || exit 1
say said "$line"
finish
