# Removes what proxy.sh has written.
begin proxy
mark proxy
[ ! -f /etc/environment ] || sed -i '/^# belt: machine_proxy$/,+3d' /etc/environment
gone /etc/systemd/system/docker.service.d/belt-proxy.conf
