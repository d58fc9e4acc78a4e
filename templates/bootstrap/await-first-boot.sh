# Waits for the end of a new machine's first boot, and reports its errors. A machine with an agent is past that.
if [ -n {{accepts}} ]; then
  mkdir -p -m 700 /var/lib/belt && : >/var/lib/belt/cloud-init-accepted || exit 1
fi
if [ ! -e /etc/belt/agent.json ] && [ ! -e /var/lib/belt/cloud-init-accepted ]; then
  while :; do
    if is_booting; then echo 'belt: waiting cloud-init'
    elif is_rebooting; then echo 'belt: waiting the reboot'
    else break; fi
    sleep 1
  done
  report_cloud_init || exit 1
fi
echo 'belt: end'
