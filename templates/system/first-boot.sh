# Whether the user's first boot is still changing the machine. The checks follow the order of a boot's last moments, so
# that none falls between them: cloud-init's last stage, its child process for power_state, and the reboot.
cloud_init_runs() { grep -qsx cloud-init /proc/[0-9]*/comm; }
is_rebooting() {
  due=$(sed -n 's/^USEC=\(.*\)......$/\1/p' /run/systemd/shutdown/scheduled 2>/dev/null)
  [ -n "$due" ] && [ "$due" -lt $(($(date +%s) + 600)) ] && return 0
  case $(systemctl is-system-running 2>/dev/null) in stopping) return 0 ;; *) return 1 ;; esac
}
is_booting() { systemctl list-jobs --no-legend 2>/dev/null | grep -q ' cloud-final\.service ' || cloud_init_runs; }
