# The boot ID and PID namespace. Two addresses that report the same value are the same host.
instance() { printf '%s %s\n' "$(cat /proc/sys/kernel/random/boot_id)" "$(readlink /proc/self/ns/pid)"; }
# The machine ID is written at first boot, and copies of the disk share it.
machine_id() { cat /etc/machine-id 2>/dev/null || :; }
