# Removes what proxy.sh has written. The unit's file goes last, because it shows that the removal is still due.
begin proxy
[ ! -f /etc/environment ] || sed -i '/^# belt: machine_proxy$/,+3d' /etc/environment
gone /etc/systemd/system/docker.service.d/belt-proxy.conf
