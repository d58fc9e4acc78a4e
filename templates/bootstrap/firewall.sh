# shellcheck shell=sh disable=SC1083
# Opens belt's ports in the firewall of a machine that belt has created.
begin firewall
mark firewall
may_restart={{may_restart}}
ports='/bin/sh /etc/belt-ports/ports.sh'
take {{program}} /etc/belt-ports/ports.sh 0644
take {{unit}} /etc/systemd/system/belt-ports.service 0644
put /etc/belt-ports/rules {{rules}} 0644
chmod 0755 /etc/belt-ports

# These services flush all rules when they start, reload or stop. systemd has no hook before a reload or a stop, so the
# first drop-in repeats the service's own commands after belt's. An override of the owner sorts between the two files.
for service in nftables netfilter-persistent iptables; do
  fragment=$(systemctl show -p FragmentPath --value "$service.service")
  # On Debian, iptables.service is an alias.
  if [ "${fragment##*/}" != "$service.service" ] || [ ! -f "$fragment" ]; then continue; fi

  before="ExecStartPre=-$ports save"
  after="ExecStartPost=-$ports restore"
  for key in ExecReload ExecStop; do
    own=$(sed -e :join -e '/\\$/ { N; s/\\\n/ /; b join' -e '}' "$fragment" | grep "^$key=") || continue
    before=$(printf '%s\n' "$before" "$key=" "$key=-$ports save" "$own")
    after=$(printf '%s\n' "$after" "$key=-$ports restore")
  done
  drop_ins=/etc/systemd/system/$service.service.d
  [ -d "$drop_ins" ] || mkdir -m 0755 "$drop_ins"
  put "$drop_ins/00-belt-ports.conf" "$(printf '%s\n' '[Service]' "$before")" 0644
  put "$drop_ins/zz-belt-ports.conf" "$(printf '%s\n' '[Service]' "$after")" 0644
done
systemctl enable -q --no-reload belt-ports.service
systemctl daemon-reload
$ports </dev/null

if lacks_engine_rules; then
  if [ -n "$may_restart" ] || [ "$(timeout 20 docker info --format {{state}} </dev/null)" = 'inactive 0' ]; then
    systemctl restart docker.service
  else say note {{restart_note}}; fi
fi
finish
