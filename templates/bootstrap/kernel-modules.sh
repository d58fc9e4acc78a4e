begin engine
# Enterprise Linux 10 ships the netfilter modules that Docker needs (xt_addrtype, br_netfilter, ip_vs) in a package of their own.
use_proxy
# Oracle's own kernel has other packages, and one more for netfilter.
case $(uname -r) in
*uek*64k) kernel=kernel-uek64k extras="$kernel-modules-extra $kernel-modules-extra-netfilter" ;;
*uek*) kernel=kernel-uek extras="$kernel-modules-extra $kernel-modules-extra-netfilter" ;;
*) kernel=kernel extras=kernel-modules-extra ;;
esac
set --
for extra in $extras; do set -- "$@" "$extra-$(uname -r)"; done
if ! rpm -q "$@" >/dev/null 2>&1 && ! output=$(umask 022 && dnf --assumeyes --quiet install "$@" 2>&1 </dev/null) &&
  ! modprobe -q xt_addrtype 2>/dev/null; then
  printf '%s\n' "$output" | tail -n 1 >&2
  echo "Docker Engine requires $*. If the repositories no longer have it, run: dnf install -y $kernel $extras && reboot" >&2
  exit 1
fi
