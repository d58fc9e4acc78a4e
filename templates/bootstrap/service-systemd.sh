begin service
mark service
file=/etc/systemd/system/belt-agent.service
if [ -e "$file" ]; then existed=yes; else existed=; fi
put "$file" {{text}} 0644
# A reload parses every unit of the host. systemd loads a new unit on demand, and --root only creates the link.
systemctl enable -q --root=/ belt-agent
if [ -n "$existed" ] ||
  [ "$(systemctl show -p LoadState -p NeedDaemonReload belt-agent | grep -cxE 'LoadState=loaded|NeedDaemonReload=no')" != 2 ]; then
  systemctl daemon-reload
fi
finish
