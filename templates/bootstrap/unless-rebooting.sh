# Leaves everything to the bootstrap if the user's first boot ends with a reboot.
while cloud_init_runs; do sleep 0.5; done
if is_rebooting; then exit 0; fi
