begin certificate
# A certificate for another key is worth nothing: the agent waits for the one that comes now.
gone "$R/var/lib/belt/pki/agent.crt"
if [ -n {{fresh}} ]; then
  gone "$R/var/lib/belt/pki/agent.key"
  gone "$R/var/lib/belt/pki/machine.crt"
fi
# An agent from an interrupted bootstrap would repeat its own request on the new pipe.
if [ -p "$pipe" ]; then
  if systemd; then systemctl stop belt-agent; else stop_agent; fi
fi
# A configuration that an interrupted bootstrap has kept may belong to the former identity.
[ ! -d "$previous" ] || rm -rf "$previous"
listen
restart_agent
relay 60
