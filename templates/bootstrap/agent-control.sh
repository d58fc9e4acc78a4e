# Stops, starts and hears the agent. It is apart from act.sh, because the preparation at boot must fit into user data.

# The agent says on this pipe what it has to say to bootstrap: its request for a certificate, or that it is ready.
pipe=$R/var/lib/belt/enrol
listen() {
  folder "$R/var/lib/belt"
  # An interrupted bootstrap may still be reading the old pipe, and would take the agent's line.
  gone "$pipe"
  mkfifo "$pipe"
  exec 3<>"$pipe"
}
# hear SECONDS: sets line to the agent's next message.
hear() {
  line=$(timeout "$1" head -n 1 <&3) || { echo "the agent did not start within ${1}s" >&2; complain; return 1; }
}
# relay SECONDS: the agent's next word goes to the operator.
relay() { hear "$1" && say said "$line"; }
complain() {
  # systemd's routine lines would push the agent's own error out of the report.
  if systemd; then journalctl -u belt-agent -n 30 -o cat 2>/dev/null | grep -vE '^(Start|Stopp)(ed|ing) |\.service: (Consumed|Scheduled restart|Failed with result|Deactivated)' >&2 || true
  else tail -n 30 "$R/var/log/belt-agent.log" >&2 2>/dev/null || true; fi
}

stop_agent() {
  alive || return 0
  kill "$pid" 2>/dev/null || return 0
  tries=0
  while alive; do
    tries=$((tries + 1))
    if [ "$tries" = 100 ]; then kill -9 "$pid" 2>/dev/null || true; fi
    sleep 0.1
  done
}
restart_agent() {
  if systemd; then systemctl restart belt-agent
  else
    stop_agent
    folder "$R/var/log"
    gone "$R/var/lib/belt/agent.pid"
    setsid "$R/etc/belt/start" </dev/null >>"$R/var/log/belt-agent.log" 2>&1 3>&- &
    record_agent "$!"
  fi
}
# record_agent PID: the agent does this only once it has loaded. Until then, a retry would start a second agent.
record_agent() (
  line=
  { read -r line <"/proc/$1/stat"; } 2>/dev/null || :
  # shellcheck disable=SC2086
  set -- "$1" ${line##*) }
  # The agent's own record is never replaced.
  set -C
  { echo "$1 ${21-0}" >"$R/var/lib/belt/agent.pid"; } 2>/dev/null || :
)
reload_agent() {
  if systemd; then systemctl reload belt-agent
  else alive && kill -HUP "$pid"; fi
}

# The files that decide whether an agent starts, and where those of the last working one are kept during a restart.
agent_files='opt/belt/node opt/belt/node.sha256 opt/belt/belt-agent.mjs etc/belt/agent.json etc/belt/start etc/systemd/system/belt-agent.service'
previous=$R/opt/belt/previous
# duplicate FROM TO: a hard link is enough, because these files are replaced and never written into.
duplicate() { ln -P "$1" "$2" 2>/dev/null || cp -Pp "$1" "$2"; }
